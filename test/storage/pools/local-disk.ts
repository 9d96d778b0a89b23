import type { Machine } from "../lab/machine.ts";
import { diskXml } from "../scenarios/writing-guest.ts";

/** Returns the `<disk>` of a new image that only this host has. */
export async function localDisk(host: Machine): Promise<string> {
  await host.run("truncate -s 8M /var/lib/libvirt/images/db.img");
  return diskXml("file", "<source file='/var/lib/libvirt/images/db.img'/>");
}
