import type { HostId } from "@berth/claims";
import type { AgentNotice } from "@berth/p2p/agent-notice";

export type NoticeOf<Kind extends AgentNotice["kind"]> = Extract<AgentNotice, { readonly kind: Kind }>;

export type NoticeHandlers = {
  readonly [Kind in AgentNotice["kind"]]?: (from: HostId, notice: NoticeOf<Kind>) => void;
};

/** The lifecycle that `daemon/service-group.ts` drives. A service implements what it needs. */
export interface Service {
  /** Called once the protocol and the peer network run. Services start one after the other. */
  start?(): unknown;
  /** May be called without `start`. All services stop concurrently and are awaited for a limited time. */
  stop?(): unknown;
  tick?(): void;
  readonly tickMs?: number;
  /** Called for each new connection: the peer may have restarted, and notices may have been lost. */
  onPeerUp?(host: HostId): void;
  /** A replaced host is missing from one call, as if it had been removed and had joined again. */
  onMembersChanged?(members: ReadonlySet<HostId>): void;
  readonly handlers?: NoticeHandlers;
}

export function retainMembers(byHost: Map<HostId, unknown>, members: ReadonlySet<HostId>): void {
  for (const host of byHost.keys()) if (!members.has(host)) byHost.delete(host);
}
