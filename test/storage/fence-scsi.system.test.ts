import { join } from "node:path";
import { expect, it } from "vitest";
import { loginIscsi } from "./lab/iscsi.ts";
import { Lab } from "./lab/lab.ts";
import { startLioTarget } from "./lab/lio.ts";
import type { Machine } from "./lab/machine.ts";

async function canWrite(host: Machine): Promise<boolean> {
  const { status } = await host.attempt("sg_turs /dev/sda || true; dd if=/dev/zero of=/dev/sda count=1 oflag=direct");
  return status === 0;
}

it("fence_scsi admits the new owner to an iSCSI disk and locks out the former one", { timeout: 400_000 }, async () => {
  await using lab = await Lab.start();
  const [nas, h1, h2] = await Promise.all([lab.boot("nas"), lab.boot("h1"), lab.boot("h2")]);
  await startLioTarget(nas);
  await Promise.all([loginIscsi(h1, nas), loginIscsi(h2, nas)]);
  await h1.run("printf '%s\\n' action=on key=1 devices=/dev/sda | fence_scsi");
  expect([await canWrite(h1), await canWrite(h2)]).toEqual([true, false]);

  const output = await h2.runScript(join(import.meta.dirname, "fence-scsi.ts"), [], { timeoutMs: 300_000 });
  expect(output).toBe("h1 fenced from the disks of db (scsi)\nHOST_UNFENCED");
  expect([await canWrite(h1), await canWrite(h2)]).toEqual([false, true]);
});
