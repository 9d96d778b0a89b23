import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { closeSync, cpSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { DurableRecord } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import { fillReserve } from "@berth/runtime/state/space-reserve";
import { afterAll, describe, expect, it } from "vitest";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { openRecordStore } from "../../src/store/open-record-store.ts";
import type { RecordStore } from "../../src/store/record-store.ts";

const writer = fileURLToPath(new URL("./record-store-writer.ts", import.meta.url));
const directory = suiteDirectory();
const children = new Set<ChildProcess>();
afterAll(() => {
  for (const child of children) child.kill("SIGKILL");
});

interface Writer {
  readonly child: ChildProcess;
  readonly acknowledged: () => number;
  /** Resolves once batch `n` is acknowledged; rejects if the process exits first. */
  until(n: number): Promise<void>;
  kill(): Promise<void>;
}

function startWriter(path: string): Writer {
  const child = spawn(process.execPath, [writer, path], {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, NODE_COMPILE_CACHE: join(directory, "compiled") },
  });
  children.add(child);
  let text = "";
  let problem = "";
  child.stdout.on("data", (chunk) => {
    text += chunk;
  });
  child.stderr.on("data", (chunk) => {
    problem += chunk;
  });
  const ended = new Promise<void>((resolve) => {
    child.once("close", () => {
      children.delete(child);
      resolve();
    });
  });
  const acknowledged = () => Number(text.slice(0, text.lastIndexOf("\n")).split("\n").at(-1) ?? 0);
  return {
    child,
    acknowledged,
    until: (n) =>
      new Promise((resolve, reject) => {
        child.stdout.on("data", () => acknowledged() >= n && resolve());
        if (acknowledged() >= n) resolve();
        void ended.then(() => reject(new Error(`the writer ended at ${acknowledged()}: ${problem}`)));
      }),
    kill: async () => {
      child.kill("SIGKILL");
      await ended;
    },
  };
}

/** Epochs of the five guests that every batch sets together. */
function epochs(records: readonly DurableRecord[]): number[] {
  return records.flatMap((r) => (r.kind === "owned" && r.guest.startsWith("web") && r.value ? [r.value.epoch] : []));
}

/** Kills a store's writer `rounds` times, each time at a different point, and verifies the surviving records. */
async function killAgainAndAgain(path: string, lane: number, rounds: number): Promise<void> {
  let before = 0;
  for (let round = 0; round < rounds; round += 1) {
    const process = startWriter(path);
    await process.until(before + 1 + ((lane * 23 + round * 37) % 90));
    await process.kill();
    const store = await openRecordStore(path);
    const found = epochs(store.load());
    await store.close();
    const acknowledged = process.acknowledged();
    expect(new Set(found).size, `store ${lane}, round ${round}: ${found}`).toBe(1);
    expect(found).toHaveLength(5);
    expect(found[0], `store ${lane}, round ${round}`).toBeGreaterThanOrEqual(acknowledged);
    expect(found[0], `store ${lane}, round ${round}`).toBeLessThanOrEqual(acknowledged + 2);
    before = found[0] ?? 0;
  }
}

describe("a writer of the store that is killed with SIGKILL", () => {
  it("leaves all acknowledged batches, and all or nothing of the one in progress (22 kills, 2 stores)", async () => {
    const lanes = Array.from({ length: 2 }, (_, lane) => join(directory, `killed${lane}`, "store"));
    await Promise.all(lanes.map((path, lane) => killAgainAndAgain(path, lane, 11)));
  });
});

describe("a store that another process has open", () => {
  it("is refused with that process's pid, and opens once the process has exited", async () => {
    const path = join(directory, "shared", "store");
    const process = startWriter(path);
    await process.until(1);
    const refusal = await openRecordStore(path, { waitMs: 0 }).catch((error: unknown) => error);
    expect(refusal).toBeInstanceOf(AgentError);
    expect(refusal).toMatchObject({ code: "STORE_LOCKED" });
    expect(String(refusal)).toContain(`${path} is open in another process`);
    expect(String(refusal)).toContain(`process ${process.child.pid}`);
    await process.kill();
    await (await openRecordStore(path, { waitMs: 0 })).close();
  });

  it("is still refused by LevelDB's own lock if the lock file was removed manually", async () => {
    const path = join(directory, "unlocked", "store");
    const process = startWriter(path);
    await process.until(1);
    rmSync(`${path}.lock`);
    await expect(openRecordStore(path, { waitMs: 0 })).rejects.toMatchObject({ code: "STORE_LOCKED" });
    await process.kill();
  });
});

async function onSmallDisk(size: string, work: (disk: string) => Promise<void>): Promise<void> {
  const disk = mkdtempSync(join(directory, "disk-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${size}`, "tmpfs", disk]);
  try {
    await work(disk);
  } finally {
    execFileSync("umount", ["-l", disk]);
  }
}

function fill(disk: string): void {
  const file = openSync(join(disk, "log"), "a");
  try {
    for (;;) writeSync(file, Buffer.alloc(4096));
  } catch (error) {
    expect(error).toMatchObject({ code: "ENOSPC" });
  } finally {
    closeSync(file);
  }
}

describe("a disk that another program fills", () => {
  it("blocks neither commits nor reopening, and LevelDB is rebuilt once there is space", () =>
    onSmallDisk("12m", async (disk) => {
      const path = join(disk, "store");
      let epoch = 0;
      const writeSome = async (store: RecordStore, times: number) => {
        for (let i = 0; i < times; i += 1) {
          epoch += 1;
          // The value is large so that LevelDB's buffers cannot hide the lack of space.
          const value = { inc: 1, epoch, runId: "r".repeat(9_000), by: "quorum" } as const;
          await store.put([{ kind: "owned", guest: `web${epoch % 5}`, value }]);
        }
      };
      const openAndWrite = async (times: number) => {
        const store = await openRecordStore(path);
        await writeSome(store, times);
        const newest = Math.max(...epochs(store.load()));
        await store.close();
        return newest;
      };
      expect(await openAndWrite(10)).toBe(10);
      await fillReserve(disk);
      fill(disk);
      // The first open finds LevelDB closed on a full disk; the second reads the spare files.
      expect(await openAndWrite(300)).toBe(310);
      fill(disk);
      expect(await openAndWrite(3)).toBe(313);
      rmSync(join(disk, "log"));
      expect(await openAndWrite(0)).toBe(313);
      expect(readFileSync(join(path, "spare.a"))[0]).toBe(0);
      expect(readFileSync(join(path, "spare.b"))[0]).toBe(0);
      expect(await openAndWrite(100)).toBe(413);
    }));

  it("blocks no commit of a store that is already open", () =>
    onSmallDisk("12m", async (disk) => {
      const store = await openRecordStore(join(disk, "store"));
      await fillReserve(disk);
      fill(disk);
      for (let epoch = 1; epoch <= 400; epoch += 1) {
        const value = { inc: 1, epoch, runId: "r".repeat(9_000), by: "quorum" } as const;
        await store.put([{ kind: "owned", guest: `web${epoch % 5}`, value }]);
      }
      const expected = epochs(store.load()).sort();
      const crashed = join(directory, "crashed-when-full");
      cpSync(join(disk, "store"), crashed, { recursive: true });
      const later = await openRecordStore(crashed);
      expect(epochs(later.load()).sort()).toEqual(expected);
      await later.close();
      await store.close();
      const again = await openRecordStore(join(disk, "store"));
      expect(epochs(again.load()).sort()).toEqual(expected);
      await again.close();
    }));
});

describe("a disk that was too small from the beginning", () => {
  it("fails all further writes, and keeps every acknowledged record until there is space again", async () => {
    const disk = mkdtempSync(join(directory, "disk-"));
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=3m", "tmpfs", disk]);
    try {
      const path = join(disk, "store");
      writeFileSync(join(disk, "ballast"), Buffer.alloc(1_300_000));
      const store = await openRecordStore(path);
      let acknowledged = 0;
      const failure = await (async () => {
        for (let epoch = 1; ; epoch += 1) {
          const value = { inc: 1, epoch, runId: "r".repeat(20_000), by: "quorum" } as const;
          await store.put([{ kind: "owned", guest: `web${epoch % 3}`, value }]);
          acknowledged = epoch;
        }
      })().catch((error: unknown) => error);
      expect(failure).toMatchObject({ code: "STORE_WRITE_FAILED" });
      expect(String(failure)).toMatch(/no space left/i);
      expect(acknowledged).toBeGreaterThan(3);
      await expect(store.put([{ kind: "draining", value: true }])).rejects.toBe(failure);
      await store.close();

      // The disk is still full, so LevelDB cannot open. That must not be reported as corruption.
      await expect(openRecordStore(path)).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
      rmSync(join(disk, "ballast"));
      const again = await openRecordStore(path);
      const found = again.load().flatMap((r) => (r.kind === "owned" && r.value ? [r.value.epoch] : []));
      expect(Math.max(...found)).toBeGreaterThanOrEqual(acknowledged);
      expect(Math.max(...found)).toBeLessThanOrEqual(acknowledged + 1);
      await again.put([{ kind: "draining", value: true }]);
      await again.close();
    } finally {
      execFileSync("umount", ["-l", disk]);
    }
  });
});
