import type { Machine } from "../lab/machine.ts";
import { diskXml } from "../scenarios/writing-guest.ts";

/** Returns the `<disk>` of a new image that only this host has. */
export async function localDisk(host: Machine): Promise<string> {
  await host.run("truncate -s 8M /var/lib/libvirt/images/db.img");
  // The guest never flushes, and with a write cache a qcow2 image stores its new clusters only then.
  return diskXml("file", "<source file='/var/lib/libvirt/images/db.img'/>", "directsync");
}
