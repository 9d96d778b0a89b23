import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { Session } from "../../src/core/session.ts";
import { detachSimulation } from "../../src/simulation/run-simulation.ts";

describe("the log of a detached simulation", () => {
  it("is never written through a symbolic link planted in the temporary directory", async () => {
    const base = mkdtempSync(join(tmpdir(), "berth-folder-"));
    onTestFinished(() => rmSync(base, { recursive: true, force: true }));
    const precious = join(base, "precious");
    writeFileSync(precious, "letter");
    vi.stubEnv("TMPDIR", base);
    onTestFinished(() => void vi.unstubAllEnvs());
    symlinkSync(precious, join(base, `berth-sim-${process.pid}.log`));
    const session = { data: () => {}, note: () => {} } as unknown as Session;
    await expect(detachSimulation(join(base, "fleet"), ["--hosts", "0"], session)).rejects.toThrow(/number from 1 to/);
    expect(readFileSync(precious, "utf8")).toBe("letter");
  });
});
