import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startLibvirtd } from "../../../../test/support/libvirtd.ts";
import { withinReserve } from "../../src/commands/shared/free-space.ts";

test("a copy is aborted once its file system is down to the reserve", async () => {
  await using host = await startLibvirtd();
  await host.run("sh", "-ec", "mkdir /run/small; mount -t tmpfs -o size=260M small /run/small");
  const directory = host.outsidePath("/run/small");
  const copy = withinReserve(new Set([directory]), new AbortController().signal, async (signal) => {
    writeFileSync(`${directory}/copy`, Buffer.alloc(8 * 2 ** 20));
    await once(signal, "abort");
    signal.throwIfAborted();
  });
  await expect(copy).rejects.toThrow("the copy was ended");
});
