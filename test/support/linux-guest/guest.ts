/** A real Linux guest that writes numbered records to ext4 (`init`), created by virt-install. */
import { join } from "node:path";
import { cachedBuild } from "../cached-build.ts";

/** Boot only copies of this image. A suite that uses it must declare the need `linux-guest`. */
export const { path: linuxGuestImage, build: buildLinuxGuestImage } = cachedBuild(
  "linux-guest-*.qcow2",
  join(import.meta.dirname, "build.sh"),
  join(import.meta.dirname, "init"),
);

export interface LinuxGuest {
  readonly name: string;
  /** A copy of {@link linuxGuestImage}, as the host sees it. */
  readonly disk: string;
  /** A libvirt network of the test's own host. @default none */
  readonly network?: string;
  /** @default "bios" */
  readonly firmware?: "bios" | "uefi";
  /** Further arguments of virt-install, such as `--tpm emulator`. */
  readonly options?: readonly string[];
}

export function consoleLogOf(name: string): string {
  return `/var/log/libvirt/qemu/${name}-console.log`;
}

/** The guest is always emulated, and virt-install chooses all devices except the console. */
export function virtInstallCommand({ name, disk, network, firmware = "bios", options = [] }: LinuxGuest): string {
  return [
    `virt-install --connect qemu:///system --name ${name} --import --disk ${disk} --noautoconsole`,
    "--virt-type qemu --osinfo debian11 --memory 256 --vcpus 1 --graphics vnc",
    `--network ${network === undefined ? "none" : `network=${network}`}`,
    `--serial pty,log.file=${consoleLogOf(name)},log.append=on`,
    ...(firmware === "uefi" ? ["--boot uefi,firmware.feature0.name=secure-boot,firmware.feature0.enabled=no"] : []),
    ...options,
  ].join(" ");
}
