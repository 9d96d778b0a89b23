import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { MemorySaver } from "../src/process/memory-saver.ts";

function turnsWhenBusyAt(...busySeconds: number[]): string[] {
  const turned: string[] = [];
  let second = 0;
  const saver = new MemorySaver((isOn) => turned.push(`${isOn ? "on" : "off"} at ${second}`));
  for (; second < 60; second += 1) saver.sample(busySeconds.includes(second) ? 0.5 : 0.02);
  return turned;
}

test("memory is not saved from the first busy second until 15 calm ones have passed", () => {
  expect(turnsWhenBusyAt(3, 10)).toEqual(["off at 3", "on at 25"]);
});

test("the start counts as a busy period", () => {
  expect(turnsWhenBusyAt()).toEqual(["on at 14"]);
});

test("the garbage of a busy period is released when the process is idle again", () => {
  const program = `
    import { MemorySaver } from ${JSON.stringify(new URL("../src/process/memory-saver.ts", import.meta.url))};
    const saver = new MemorySaver();
    saver.sample(1);
    globalThis.work = Array.from({ length: 1_000_000 }, (_, index) => ({ index, list: [index] }));
    globalThis.work = undefined;
    const before = process.memoryUsage().heapTotal;
    for (let second = 0; second < 15; second += 1) saver.sample(0);
    console.log(process.memoryUsage().heapTotal / before);`;
  const flags = ["--memory-saver-mode", "--expose-gc", "--input-type=module"];
  expect(Number(execFileSync(process.execPath, [...flags, "-e", program], { encoding: "utf8" }))).toBeLessThan(0.5);
});
