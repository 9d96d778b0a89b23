import { existsSync } from "node:fs";
import { join } from "node:path";

/**
 * The daemon that serves a libvirt driver on this host, for remedies: `libvirtd`, or a modular one such as `virtqemud`. Their units conflict, so
 * starting the wrong one stops the other. It need not be running.
 */
export function libvirtDaemon(driver = "qemu", root = "/"): string {
  const modular = `virt${driver}d`;
  const exists = (path: string) => existsSync(join(root, path));
  const isInUse = [
    `run/libvirt/${modular}-sock`,
    `etc/systemd/system/sockets.target.wants/${modular}.socket`,
    `etc/systemd/system/multi-user.target.wants/${modular}.service`,
  ].some(exists);
  return isInUse || (exists(`usr/sbin/${modular}`) && !exists("usr/sbin/libvirtd")) ? modular : "libvirtd";
}
