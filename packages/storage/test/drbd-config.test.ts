import childProcess from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, expect, it, vi } from "vitest";
import { drbdConfig } from "../src/drbd/config.ts";

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

it("looks at each file once for a pass over 50 volumes, and notices a change in the next pass", async () => {
  const names = Array.from({ length: 50 }, (_, index) => `${index}.res`);
  vi.spyOn(fs, "readdirSync").mockImplementation((path) => (path === "/etc/drbd.d" ? names : []) as never);
  const stat = vi.spyOn(fs, "statSync").mockReturnValue({ ctimeMs: 1 } as never);
  const dump = vi.spyOn(childProcess, "spawnSync").mockReturnValue({ status: 0, stdout: "<config/>" } as never);
  syncBuiltinESMExports();
  await nextTurn();
  for (const _ of names) await Promise.resolve(drbdConfig());
  expect(stat).toHaveBeenCalledTimes(1 + names.length);
  expect(dump).toHaveBeenCalledTimes(1);
  await nextTurn();
  stat.mockReturnValue({ ctimeMs: 2 } as never);
  drbdConfig();
  expect(dump).toHaveBeenCalledTimes(2);
});
