import { join } from "node:path";
import { expect, it } from "vitest";
import { Lab } from "./lab/lab.ts";
import { mountNfs, startNfsServer } from "./lab/nfs.ts";

const timeout = 400_000;

it("NFSv4 refuses the late write of a frozen QEMU, and accepts that of a killed one", { timeout }, async () => {
  await using lab = await Lab.start();
  // A machine reaches its own address through the loopback interface, which the script takes down.
  const machine = await lab.boot("nas");
  await startNfsServer(machine, { leaseSeconds: 10 });
  await mountNfs(machine, machine, 4);
  const output = await machine.runScript(join(import.meta.dirname, "nfs4-late-write.ts"), [], { timeoutMs: timeout });
  expect(output).toContain("frozen: the successor's write");
  expect(output).toContain("killed: the late write");
});
