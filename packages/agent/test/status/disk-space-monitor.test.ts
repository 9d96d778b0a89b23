import { readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LogEvent } from "@berth/claims";
import type { DiskSpace } from "@berth/runtime/state/disk-space";
import { verdictOf } from "@berth/runtime/state/disk-space";
import { fillReserve, reserveBytes, reservePath, withReserve } from "@berth/runtime/state/space-reserve";
import { describe, expect, it } from "vitest";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { DiskSpaceMonitor } from "../../src/status/health/disk-space-monitor.ts";

const mebibyte = 1_048_576;
const directory = suiteDirectory();

const space = (freeMebibytes: number, totalMebibytes = 10_000, freeFiles?: number): DiskSpace => ({
  freeBytes: freeMebibytes * mebibyte,
  totalBytes: totalMebibytes * mebibyte,
  freeFiles,
});

describe("free space on the state disk", () => {
  it.each([
    ["enough", space(5_000)],
    ["enough", space(8, 12)],
    ["enough", space(900, 1_000_000)],
    ["low", space(499)],
    ["low", space(400, 1_000_000)],
    ["low", space(5_000, 10_000, 900)],
    ["full", space(0)],
    ["full", space(0.5, 12)],
    ["full", space(5_000, 10_000, 0)],
  ])("is %s with %o", (verdict, left) => {
    expect(verdictOf(left)).toBe(verdict);
  });

  it("is logged once per change with the amount and a remedy, and the reserve is not filled on a full disk", async () => {
    const events: LogEvent[] = [];
    let left = space(5_000);
    let fills = 0;
    const monitor = new DiskSpaceMonitor(
      "/var/lib/berth",
      { write: (event) => events.push(event) },
      { readDiskSpace: async () => left, fillReserve: async () => void fills++ },
    );
    const check = async (next: DiskSpace) => {
      left = next;
      await monitor.tick();
    };
    expect(monitor.space).toBeUndefined();
    for (const next of [space(5_000), space(100), space(90), space(0), space(0), space(6_000)]) await check(next);
    expect(events.map(({ level, code }) => `${level} ${code}`)).toEqual([
      "warning STATE_DISK_LOW",
      "alarm STATE_DISK_FULL",
      "info STATE_DISK_ROOM",
    ]);
    expect(events[0]?.text).toBe(
      "the disk is nearly full where Berth keeps its state (/var/lib/berth): 100 MiB of 10000 MiB are free; free space there",
    );
    expect(fills).toBe(4);
    expect(monitor.space).toEqual(space(6_000));
  });
});

describe("the space reserve", () => {
  const full = Object.assign(new Error("write"), { code: "ENOSPC" });

  it("releases a piece for each write that fails with ENOSPC, so that the write succeeds", async () => {
    await fillReserve(directory);
    expect(statSync(reservePath(directory)).size).toBe(reserveBytes);
    const path = join(directory, "small");
    let refusals = 2;
    withReserve(path, () => {
      if (refusals-- > 0) throw full;
      writeFileSync(path, "written");
    });
    expect(readFileSync(path, "utf8")).toBe("written");
    expect(statSync(reservePath(directory)).size).toBe(reserveBytes - 2 * 8_192);
    await fillReserve(directory);
    expect(statSync(reservePath(directory)).size).toBe(reserveBytes);
  });

  it("rethrows ENOSPC once it is used up, and any other error immediately", async () => {
    truncateSync(reservePath(directory), 10_000);
    const refuse = (error: Error) => () =>
      withReserve(join(directory, "small"), () => {
        throw error;
      });
    expect(refuse(new Error("read-only"))).toThrow("read-only");
    expect(statSync(reservePath(directory)).size).toBe(10_000);
    expect(refuse(full)).toThrow(full);
    expect(statSync(reservePath(directory)).size).toBe(0);
  });
});
