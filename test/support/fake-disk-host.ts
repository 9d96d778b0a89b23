import { type DiskHost, parseMounts } from "@berth/storage";

/**
 * A host with an ext4 root, whose files and devices all exist and are identified by their paths.
 *
 * @param mounts mountinfo lines from the fourth field on
 * @param layers the sysfs paths below every block device
 */
export function fakeHost(mounts: readonly string[] = [], layers = ["/sys/devices/pci0000:00/block/sda"]): DiskHost {
  const lines = ["/ / rw - ext4 /dev/sda1 rw", ...mounts].map((line, index) => `${index} 1 0:${index} ${line}`);
  return {
    mounts: parseMounts(lines.join("\n")),
    readLink: () => undefined,
    fileId: (path) => `inode of ${path}`,
    blockDevice: (path) => ({ id: `id of ${path}`, layers }),
  };
}
