import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Session } from "../../src/core/session.ts";
import { detachSimulation } from "../../src/simulation/run-simulation.ts";
import { readMarker, takeDirectory } from "../../src/simulation/simulation-directory.ts";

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

describe("the log of a detached simulation", () => {
  it("is never written through a symbolic link planted in the temporary directory", async () => {
    const precious = join(base, "precious");
    writeFileSync(precious, "letter");
    vi.stubEnv("TMPDIR", base);
    onTestFinished(() => void vi.unstubAllEnvs());
    symlinkSync(precious, join(base, `berth-sim-${process.pid}.log`));
    const session = { data: () => {}, note: () => {} } as unknown as Session;
    await expect(detachSimulation(directory, ["--hosts", "0"], session)).rejects.toThrow(/number from 1 to/);
    expect(readFileSync(precious, "utf8")).toBe("letter");
  });
});
