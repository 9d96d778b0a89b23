import type { GuestView, HostId } from "@berth/claims";
import type { RemoteCommand } from "@berth/p2p/agent-notice";

/** The host that was ordered. */
export interface OrderedHost {
  readonly self: HostId;
  /** False for a witness. */
  readonly hypervisor: boolean;
  /** `remote_orders` of its configuration. */
  readonly remoteOrders: boolean;
  /** What the protocol knows of a guest here. */
  readonly guest: (name: string) => Pick<GuestView, "owned"> | undefined;
}

/**
 * Why another host's order makes no sense here; undefined when it is carried out. What could strand a guest is the asking command's
 * matter.
 */
export function orderRefusal(command: RemoteCommand, host: OrderedHost): string | undefined {
  if (!host.remoteOrders) return "it takes no orders from other hosts (remote_orders: false in its configuration)";
  if (!host.hypervisor) return "it is a witness and has no guests";
  if (command.kind !== "release") return undefined;
  const { guest, to } = command;
  if (host.guest(guest)?.owned !== true) return `it does not own ${guest}`;
  return to === host.self ? `it has ${guest} already` : undefined;
}
