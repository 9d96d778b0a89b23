import { join } from "node:path";
import { expect, it } from "vitest";
import { Lab } from "./lab/lab.ts";
import { mountNfs, nfsExport, startNfsServer } from "./lab/nfs.ts";

const timeout = 400_000;

it("an NFS client sees at once what another host has done to a disk", { timeout }, async () => {
  await using lab = await Lab.start();
  const machine = await lab.boot("nas");
  await startNfsServer(machine, { leaseSeconds: 10 });
  for (const version of [3, 4] as const) {
    const args = [nfsExport, await mountNfs(machine, machine, version)];
    const output = await machine.runScript(join(import.meta.dirname, "nfs-cache.ts"), args, { timeoutMs: timeout });
    expect(output.split("\n"), `NFSv${version}`).toEqual([
      "nothing: missing",
      "a new directory: missing",
      "a new file: 1",
      "a write: 2",
      "a replacement: 3",
      "a deletion: missing",
    ]);
  }
});
