import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { MemorySaver } from "../../src/process/memory-saver.ts";

function actionsOf(shareAt: (second: number) => number) {
  const actions = { turned: [] as string[], released: [] as number[] };
  let second = 0;
  const saver = new MemorySaver(
    (isOn) => actions.turned.push(`${isOn ? "on" : "off"} at ${second}`),
    () => actions.released.push(second),
  );
  for (; second < 60; second += 1) saver.sample(shareAt(second));
  return actions;
}

test("memory saver mode is off from the first busy second until 15 idle seconds have passed", () => {
  expect(actionsOf((second) => (second === 3 || second === 10 ? 0.5 : 0.02)).turned).toEqual(["off at 3", "on at 25"]);
});

test("garbage is released despite occasional busy seconds, but not during a busy period", () => {
  expect(actionsOf((second) => (second % 10 === 0 ? 0.3 : 0.02)).released).toEqual([14, 29, 44, 59]);
  expect(actionsOf((second) => (second < 40 ? 0.9 : 0.02)).released).toEqual([53]);
});

test("the garbage of a busy period is released when the process is idle again", () => {
  const program = `
    import { MemorySaver } from ${JSON.stringify(new URL("../../src/process/memory-saver.ts", import.meta.url))};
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
