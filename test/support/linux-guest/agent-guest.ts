import { join } from "node:path";
import { cachedBuild } from "../cached-build.ts";

/** A suite that uses this directory, with the kernel and initramfs, must declare the need `agent-guest`. */
export const { path: agentGuestFiles, build: buildAgentGuest } = cachedBuild(
  "agent-guest-*",
  join(import.meta.dirname, "agent-guest.sh"),
);

/** @param directory a copy of {@link agentGuestFiles}, as the host sees it */
export function agentGuestXml(name: string, directory: string): string {
  return `<domain type='qemu'><name>${name}</name><memory unit='MiB'>192</memory>
  <os><type machine='pc'>hvm</type><kernel>${directory}/vmlinuz</kernel><initrd>${directory}/initrd</initrd>
    <cmdline>quiet no_timer_check mitigations=off cryptomgr.notests</cmdline></os><features><acpi/></features>
  <devices><channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel></devices></domain>`;
}
