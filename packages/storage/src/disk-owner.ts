import { existsSync } from "node:fs";
import { join } from "node:path";
import { libvirtDaemon } from "@berth/runtime/process/libvirt-daemon";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

export const qemuHooks = ["/etc/libvirt/hooks/qemu.d/50-berth", "/etc/libvirt/hooks/qemu"];

/** Why deploy/libvirt-hook.sh cannot stop libvirt from changing a shared disk's owner, and the remedy; or undefined. */
export function diskOwnerProblem(root = "/"): string | undefined {
  const read = (path: string) => readTextOrUndefined(join(root, path));
  const exists = (path: string) => existsSync(join(root, path));
  const settings = read("/etc/libvirt/qemu.conf");
  if (settings === undefined || /^\s*(dynamic_ownership\s*=\s*0|user\s*=\s*"(root|\+0)")/m.test(settings))
    return undefined;
  const harm = "a guest that stops here can take a shared disk from its copy on another host";
  if (!qemuHooks.some((path) => read(path)?.includes("protect_disks"))) {
    return `libvirt's hook is missing or outdated, so ${harm}: set Berth up again, then restart ${libvirtDaemon("qemu", root)}`;
  }
  if (exists("/sys/fs/selinux/enforce") && !exists("/usr/bin/setfattr")) {
    return `setfattr is missing, so ${harm}: install the package attr`;
  }
  return undefined;
}
