import { backingChain, childrenNamed, descend, imageFormat, readDisk, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { backupFileRemedy, diskHost, filesOfBackups, backingChain as headerChain } from "@berth/storage";
import type { Connection } from "node-libvirt";
import { volumePath } from "./migration/running-disks.ts";

/**
 * Keeps a file of a backup from becoming a disk, a medium or a backing image, whatever policy or virsh has defined.
 * @param root a domain that is to start, or a device that is to be plugged in
 */
export async function refuseBackupFiles(connection: Connection, root: XmlElement): Promise<void> {
  const disks = root.name === "disk" ? [root] : childrenNamed(descend(root, "devices") ?? root, "disk");
  if (disks.length === 0) return;
  const host = diskHost();
  const pathOf = async (image: XmlElement) =>
    readDisk(image)?.type === "volume" ? volumePath(connection, image).catch(() => undefined) : readDisk(image)?.place;
  const chains = disks.map(async (disk) => {
    const images = [disk, ...backingChain(disk)];
    const stated = await Promise.all(images.map(pathOf));
    const [lowest = disk, path] = [images.at(-1), stated.at(-1)];
    const format = imageFormat(lowest) ?? descend(lowest, "format")?.attributes.get("type");
    const followsHeader = format === "qcow2" && descend(lowest, "backingStore") === undefined && path?.startsWith("/");
    return [...stated, ...((followsHeader && (await headerChain(path ?? "", host))) || [])];
  });
  const paths = (await Promise.all(chains)).flat().filter((path) => path !== undefined);
  const [file] = await filesOfBackups(paths, host);
  if (file !== undefined) throw new AgentError("REFUSED", `${file} belongs to a backup`, { remedy: backupFileRemedy });
}
