import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { readMarker, takeDirectory } from "../src/simulation-directory.ts";

let base: string;
let directory: string;
const made: string[] = [];
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "berth-folder-"));
  directory = join(base, "fleet");
});
afterEach(() => {
  for (const path of [base, ...made.splice(0)]) rmSync(path, { recursive: true, force: true });
});

function take(): string {
  const { runFolder } = takeDirectory(directory);
  made.push(runFolder);
  return runFolder;
}

const code = (expected: string) => expect.objectContaining({ code: expected });

describe("a simulation's directory", () => {
  it("is refused while its simulation runs", () => {
    take();
    expect(take).toThrow(code("SIMULATION_RUNS"));
  });

  it("is reused after removing the leftovers of an ended simulation", () => {
    const left = take();
    const marker = { ...readMarker(directory), startTicks: 1 };
    writeFileSync(join(directory, "simulation.json"), JSON.stringify(marker));
    writeFileSync(join(directory, "left"), "");
    take();
    expect([existsSync(left), existsSync(join(directory, "left"))]).toEqual([false, false]);
  });

  it("is refused and left intact if it contains unrelated files", () => {
    mkdirSync(directory);
    writeFileSync(join(directory, "letter"), "");
    expect(take).toThrow(code("SIMULATION_FAILED"));
    expect(existsSync(join(directory, "letter"))).toBe(true);
  });

  it("is refused, and its marker ignored, if other users can write to it", () => {
    const precious = join(base, "precious");
    mkdirSync(precious);
    mkdirSync(directory);
    chmodSync(directory, 0o777);
    const marker = { pid: 1, startTicks: 0, controlSocket: "/x", runFolder: precious };
    writeFileSync(join(directory, "simulation.json"), JSON.stringify(marker));
    expect(readMarker(directory)).toBeUndefined();
    expect(take).toThrow(code("SIMULATION_FAILED"));
    chmodSync(directory, 0o700);
    take();
    expect(existsSync(precious)).toBe(true);
  });
});
