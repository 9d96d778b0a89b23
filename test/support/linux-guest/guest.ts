/** A real Linux guest that writes numbered records to ext4 (`init`), created by virt-install. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

const script = join(import.meta.dirname, "build.sh");
const init = join(import.meta.dirname, "init");

/** Boot only copies of this image. A suite that uses it must declare the need `linux-guest`. */
export function linuxGuestImage(): string {
  const version = hash("sha256", Buffer.concat([readFileSync(script), readFileSync(init)])).slice(0, 12);
  return join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "berth", `linux-guest-${version}.qcow2`);
}

export function buildLinuxGuestImage(): void {
  const image = linuxGuestImage();
  mkdirSync(dirname(image), { recursive: true });
  execFileSync(script, [image], { stdio: ["ignore", "inherit", "inherit"] });
}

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
