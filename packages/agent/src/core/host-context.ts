import type { EventEmitter } from "node:events";
import type { Action, DurableRecord, GuestId, HostId, LogEvent, OperatorCommand, StartObstacle } from "@berth/claims";
import type { GuestSignal } from "@berth/drivers/guest-probes";
import type { LifecycleEvent } from "@berth/drivers/hypervisor";
import type { NoticeChannel } from "@berth/p2p/agent-notice";
import type { FleetHome, MemberDocument } from "@berth/p2p/member-document";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import type { HostClock } from "@berth/runtime/clock/host-clock";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { CurrentPolicy } from "./current-policy.ts";
import type { EventLog } from "./events/event-log.ts";
import type { ObservedDomains } from "./observed-domains.ts";
import type { Ownership } from "./ownership.ts";

/** Events to higher layers. Delivery is synchronous; all subscriptions are in `daemon/subscriptions.ts`. */
export interface HostEvents {
  /** The protocol requests an action. The result must be delivered in a later turn of the event loop. */
  action: [Action];
  "protocol-note": [LogEvent];
  persisted: [readonly DurableRecord[]];
  /** The agent cannot continue. */
  fatal: [unknown];
  "domain-event": [LifecycleEvent];
  "guest-signal": [GuestId, GuestSignal];
  "domain-changed": [guest: GuestId, isMerged?: boolean | undefined];
  /** The protocol has seen the result of a poll. */
  "domains-polled": [];
  /** The guests that the dead-man has frozen for good, just before the protocol sees its heartbeat. */
  "dead-man-polled": [readonly GuestId[]];
  /** The dead-man has frozen or thawed a guest. The argument lists all currently frozen guests. */
  "frozen-guests-changed": [readonly GuestId[]];
  /** A guest has a new state record here, or an operator has accepted other data for it. */
  "record-changed": [GuestId];
  /** This host has stored a new version of a job of the guest. */
  "job-changed": [GuestId];
  "local-states-changed": [guests: readonly GuestId[]];
  /** The hypervisors were polled for the first time, or became reachable or unreachable. */
  "hypervisors-changed": [];
  "hypervisors-reachable": [];
  /** Domains were defined or undefined on this host. Thousands of these events can arrive in a burst. */
  "definitions-changed": [];
  "settings-changed": [];
  /** This host has learned more about a rebuild of the fleet. */
  "rebuild-changed": [];
  /** A command that the agent issues itself, such as a change of voters. */
  "internal-command": [OperatorCommand];
  /** All guests that this host could not start because their storage does not respond. */
  "store-obstacles": [readonly StartObstacle[]];
  /** A guest did not start on this host, or did not reach another. The protocol has not seen the result yet. */
  "attempt-failed": [guest: GuestId, host: HostId, why: string];
  "policy-changed": [changed?: readonly GuestId[] | undefined];
  "members-changed": [];
  "promised-guests-changed": [];
}

export interface HostContext {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
  readonly home: FleetHome;
  readonly clock: HostClock;
  readonly network: PeerNetwork & NoticeChannel;
  readonly eventLog: Pick<EventLog, "write">;
  readonly events: Pick<EventEmitter<HostEvents>, "emit">;
  readonly policy: CurrentPolicy;
  readonly domains: ObservedDomains;
  readonly ownership: Ownership;
}

export interface Membership {
  readonly members: MemberDocument;
  readonly isRemoved: boolean;
}
