import { expect, test } from "vitest";
import { MemorySaver } from "../src/process/memory-saver.ts";

test("memory is not saved from the first busy second until 15 calm ones have passed", () => {
  const turned: string[] = [];
  let second = 0;
  const saver = new MemorySaver((isOn) => turned.push(`${isOn ? "on" : "off"} at ${second}`));
  for (; second < 60; second += 1) saver.sample(second === 3 || second === 10 ? 0.5 : 0.02);
  expect(turned).toEqual(["off at 3", "on at 25"]);
});
