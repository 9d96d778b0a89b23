import { AgentError } from "@berth/runtime/agent-error";
import { isEmbedded } from "./driver-table.ts";
import type { GuestMover } from "./guest-mover.ts";
import type { Hypervisor } from "./hypervisor.ts";

/** Whether guests behind this URI can move while they run. */
export function movesLive(uri: string): boolean {
  return isEmbedded(uri) || uri.startsWith("qemu");
}

/** @throws AgentError HYPERVISOR_UNREACHABLE, OPERATION_INVALID */
export async function openGuestMover(hypervisor: Hypervisor, guest: string, runDir: string): Promise<GuestMover> {
  const { uri } = hypervisor;
  if (!movesLive(uri)) throw new AgentError("OPERATION_INVALID", `guests of ${uri} do not move while they run`);
  if (!isEmbedded(uri)) return (await import("./libvirt/migration/libvirt-mover.ts")).openLibvirtMover(uri, guest);
  const { EmbeddedMover } = await import("./embedded/embedded-mover.ts");
  return new EmbeddedMover(hypervisor, guest, runDir);
}
