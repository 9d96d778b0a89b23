import { existsSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns the name of the daemon that serves a libvirt driver on this host, whether or not it is running: `libvirtd`,
 * or a modular daemon such as `virtqemud`. Remedies must name the right daemon, because their units conflict and
 * starting one stops the other.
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
