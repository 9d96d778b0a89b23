/** The ownership protocol as pure state machines: events and `now` go in, and one ordered batch comes out. */

export { collectSteps } from "./collection/collect-messages.ts";
export { defaultRetentionMs } from "./collection/retention.ts";
export { createHost } from "./create-host.ts";
export { createDeadMan } from "./dead-man/create-dead-man.ts";
export type { DeadMan } from "./dead-man/dead-man.ts";
export type * from "./dead-man/types.ts";
export type * from "./events.ts";
export { type Copy, compareCopies, survivor } from "./guests/survivor-order.ts";
export {
  fitsOneMessage,
  type HoldOrder,
  type HoldSubject,
  holdMaxMs,
  holdsMax,
  type StopOrder,
  stopCommandMs,
} from "./hold/hold-messages.ts";
export { type MaintenanceSlot, maintenanceSteps } from "./hold/maintenance-slot.ts";
export { stopOf, withoutStop } from "./hold/stop-field.ts";
export type * from "./host.ts";
export * from "./io-history.ts";
export { fenceRefusal } from "./lease-extender/fence-refusal.ts";
export * from "./lease-extender/types.ts";
export { commonWake } from "./loop/common-wake.ts";
export { DeadManLoop, type DeadManPorts, type FreezerPort } from "./loop/dead-man-loop.ts";
export { type BatchTimer, GossipBatcher } from "./loop/gossip-batcher.ts";
export { HostLoop, type LoopPorts, stuckMs } from "./loop/host-loop.ts";
export { ObservationOrder } from "./loop/observation-order.ts";
export * from "./messages.ts";
export * from "./placement/balance.ts";
export { brokenRules } from "./placement/broken-rules.ts";
export { awaitsSlotTag, hostTags, isCordoned, isDraining } from "./placement/host-tags.ts";
export * from "./placement/plan.ts";
export { hashText } from "./placement/rendezvous.ts";
export * from "./placement/snapshot.ts";
export * from "./profile.ts";
export { isVoterCountAllowed, majority, recommendedVoters } from "./quorum.ts";
export type * from "./ready.ts";
export * from "./records.ts";
export * from "./replicas.ts";
export { powerOffDelayMs, shutdownWithinMaxMs } from "./shutdown/fleet-shutdown.ts";
export { stopOrder } from "./shutdown/stop-order.ts";
export * from "./state-version.ts";
export * from "./store-report.ts";
export * from "./store-stamps.ts";
export * from "./time.ts";
export type * from "./types.ts";
