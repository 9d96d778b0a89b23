import type { MessagePort } from "node:worker_threads";
import type { HostId } from "@berth/claims";
import type { ChannelIdentity, ChannelPeer, Endpoint } from "@berth/p2p/lease-channel/lease-channel";

export interface ThreadData {
  readonly identity: ChannelIdentity;
  /** The file in the run directory through which the dead-man learns of a lease extension. */
  readonly runDir: string;
  /** Whether a stuck agent is killed, so that the standby keeps its lease. */
  readonly endsStuckAgent: boolean;
  /** Carries commands to the thread and reports back. */
  readonly port: MessagePort;
}

export interface ChannelSettings {
  /** Absent if unchanged. */
  readonly peers?: readonly ChannelPeer[];
  readonly listen: readonly Endpoint[];
  readonly probe: readonly HostId[];
}

export type ChannelEvent =
  | { readonly kind: "started" }
  | { readonly kind: "probed"; readonly host: HostId }
  | { readonly kind: "listen-failed"; readonly endpoint: Endpoint; readonly code: string };
