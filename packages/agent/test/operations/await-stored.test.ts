import { afterEach, expect, it, vi } from "vitest";
import { awaitStored } from "../../src/operations/await-stored.ts";

const hungDisk = { stored: () => new Promise<boolean>(() => {}) };

afterEach(() => vi.useRealTimers());

it.each(["undrain", "cordon", "uncordon"] as const)("does not confirm %s while the disk hangs", async (kind) => {
  vi.useFakeTimers();
  const outcome = expect(awaitStored(hungDisk, [{ kind }])).rejects.toThrow(`the ${kind} has not reached`);
  await vi.runAllTimersAsync();
  await outcome;
});

it("confirms a command that is stored, and no command whose write has failed", async () => {
  await expect(awaitStored({ stored: async () => true }, [{ kind: "undrain" }])).resolves.toBeUndefined();
  await expect(awaitStored({ stored: async () => false }, [{ kind: "undrain" }])).rejects.toThrow("may undo it");
});

it("lets a drain proceed on a host whose disk hangs", async () => {
  await expect(awaitStored(hungDisk, [{ kind: "drain" }])).resolves.toBeUndefined();
});
