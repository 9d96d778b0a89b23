import { EventEmitter } from "node:events";
import type { LogEvent } from "@berth/claims";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import type { FleetHome } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { PolicyState } from "../../src/core/current-policy.ts";
import type { HostContext, HostEvents } from "../../src/core/host-context.ts";
import { DomainState } from "../../src/core/observed-domains.ts";
import type { Service } from "../../src/core/service.ts";

export function peer(hostId: string, change: Partial<MemberStatus> = {}): MemberStatus {
  const member = { hostId, peerId: `key-${hostId}`, addresses: [], role: "voter" } as const;
  return { member, state: "up", stateAgeMs: 9_000, features: [], queuedBytes: 0, heardBy: [], ...change };
}

export function hostContext(self = "h2") {
  const sent: { to: string; notice: AgentNotice }[] = [];
  const logged: LogEvent[] = [];
  const time = { ms: 0 };
  const peers: MemberStatus[] = [];
  const network = {
    self,
    members: () => peers,
    liveness: () => peers,
    sendNotice: (to: string, notice: AgentNotice) => sent.push({ to, notice }) && { kind: "queued" },
    broadcastNotice: (notice: AgentNotice) => sent.push({ to: "*", notice }),
  } as unknown as HostContext["network"];
  return {
    sent,
    logged,
    time,
    peers,
    network,
    home: { self, hypervisor: true, stateDir: "/nonexistent" } as FleetHome,
    clock: { now: () => ({ bootMs: time.ms, monoMs: time.ms }) },
    eventLog: { write: (event: LogEvent) => void logged.push(event) },
    events: new EventEmitter<HostEvents>(),
    policy: new PolicyState(),
    domains: new DomainState(),
  };
}

export function deliver(service: Service | undefined, from: string, notice: AgentNotice): void {
  service?.handlers?.[notice.kind]?.(from, notice as never);
}
