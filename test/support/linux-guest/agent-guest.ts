import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { linuxGuestImage } from "./guest.ts";

const script = join(import.meta.dirname, "agent-guest.sh");

/** A suite that uses this directory, with the kernel and initramfs, must declare the need `agent-guest`. */
export function agentGuestFiles(): string {
  return join(dirname(linuxGuestImage()), `agent-guest-${hash("sha256", readFileSync(script)).slice(0, 12)}`);
}

export function buildAgentGuest(): void {
  mkdirSync(dirname(agentGuestFiles()), { recursive: true });
  execFileSync(script, [agentGuestFiles()], { stdio: ["ignore", "inherit", "inherit"] });
}

/** @param directory a copy of {@link agentGuestFiles}, as the host sees it */
export function agentGuestXml(name: string, directory: string): string {
  return `<domain type='qemu'><name>${name}</name><memory unit='MiB'>192</memory>
  <os><type machine='pc'>hvm</type><kernel>${directory}/vmlinuz</kernel><initrd>${directory}/initrd</initrd>
    <cmdline>quiet no_timer_check mitigations=off cryptomgr.notests</cmdline></os><features><acpi/></features>
  <devices><channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel></devices></domain>`;
}
