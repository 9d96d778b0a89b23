/** The ownership protocol as pure state machines: events and `now` go in, and one ordered batch comes out. */

export type * from "./base/dead-man-types.ts";
export type * from "./base/disk-request.ts";
export { epochFloor, type FleetAge, isFirstEpoch, numberAfterReset, resetPeriodMs } from "./base/epochs.ts";
export type * from "./base/events.ts";
export * from "./base/extender-types.ts";
export * from "./base/guard.ts";
export type * from "./base/holdback-types.ts";
export type * from "./base/host.ts";
export * from "./base/io-history.ts";
export type * from "./base/job-types.ts";
export * from "./base/profile.ts";
export { isVoterCountAllowed, majority, recommendedVoters } from "./base/quorum.ts";
export type * from "./base/ready.ts";
export { defaultRetentionMs } from "./base/retention.ts";
export * from "./base/shutdown-time.ts";
export type { StandbyCharter } from "./base/standby-types.ts";
export * from "./base/state-version.ts";
export * from "./base/store-report.ts";
export * from "./base/store-stamps.ts";
export * from "./base/time.ts";
export type * from "./base/types.ts";
export { createDeadMan } from "./dead-man/create-dead-man.ts";
export type { DeadMan } from "./dead-man/dead-man.ts";
export { permitOf } from "./dead-man/feed-permit.ts";
export { listPaths } from "./dead-man/holdback.ts";
export { liveDisksIn } from "./dead-man/live-disks.ts";
export * from "./dead-man/switch-barriers.ts";
export { collectSteps } from "./formats/collect-messages.ts";
export { decodeGuestAdvert } from "./formats/guest-adverts.ts";
export {
  type HoldOrder,
  type HoldSubject,
  holdMaxMs,
  holdsMax,
  type StopOrder,
  stopCommandMs,
} from "./formats/hold-messages.ts";
export { decodeHostAdvert } from "./formats/host-adverts.ts";
export * from "./formats/messages.ts";
export { decodeSubject, type MaintenanceSlot, maintenanceSteps } from "./formats/orders.ts";
export * from "./formats/records.ts";
export { decodeRegister, encodeRegister } from "./formats/registers.ts";
export { type Copy, compareCopies, survivor } from "./guests/claiming/survivor-order.ts";
export { createHost } from "./host/create-host.ts";
export { fenceRefusal } from "./lease-extender/fence-refusal.ts";
export { commonWake } from "./loop/common-wake.ts";
export { type BlockerPort, DeadManLoop, type DeadManPorts, type FreezerPort } from "./loop/dead-man-loop.ts";
export { type BatchTimer, GossipBatcher } from "./loop/gossip-batcher.ts";
export { HostLoop, type LoopPorts, stuckMs } from "./loop/host-loop.ts";
export { ObservationOrder } from "./loop/observation-order.ts";
export * from "./placement/balance.ts";
export { brokenRules } from "./placement/broken-rules.ts";
export {
  busyMinutes,
  type MeasuredGuest,
  type MeasuredHost,
  type MeasuredLoad,
  restMinutes,
} from "./placement/cpu-ledger.ts";
export * from "./placement/obstacles.ts";
export * from "./placement/plan.ts";
export { hashText } from "./placement/rendezvous.ts";
export * from "./placement/rules-of-moves.ts";
export * from "./placement/snapshot.ts";
export { guardRules } from "./rules/guard-rules.ts";
export { type JobRules, jobRules } from "./rules/job-rules.ts";
export * from "./rules/lifetimes.ts";
export * from "./rules/replicas.ts";
export { powerOffDelayMs, shutdownWithinMaxMs } from "./shutdown/fleet-shutdown.ts";
export { stopOrder } from "./shutdown/stop-order.ts";
