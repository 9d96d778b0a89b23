import type { XmlElement } from "@berth/domain-xml";
import { diskHost, refuseBackupFiles } from "@berth/storage";
import type { Connection } from "node-libvirt";
import { volumePath } from "./migration/running-disks.ts";

/** @param root a domain that is to start, or a device that is to be plugged in */
export function refuseBackupDisks(connection: Connection, root: XmlElement): Promise<void> {
  return refuseBackupFiles(root, diskHost(), (image) => volumePath(connection, image));
}
