/** The previous owner is fenced first, and a claim is written together with its resource claims. */

import { reachedByMajority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { GuestId } from "../base/types.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { namedRun, type Run } from "../formats/run-id.ts";
import type { Attempt } from "./attempt.ts";
import { claimEpoch } from "./claim-epoch.ts";
import type { Claiming } from "./claiming.ts";
import type { Proposal } from "./proposal.ts";
import { isUuid } from "./resource-claims.ts";
import { stopToWrite } from "./stop-write.ts";
import { allUnfenced } from "./unfenced.ts";

export const tooManyUnfenced = "too many previous owners are not yet fenced from its disks";

/** Retry interval for a claim whose owner is unguarded. */
const unguardedRetryMs = 5_000;

export function fenceFirst(
  claimant: Claiming,
  attempt: Attempt,
  proposal: Proposal,
  owner: string,
  current: RegisterValue,
  now: Now,
): void {
  const { fences } = claimant;
  // An unguarded owner is not even fenced, so that its guests resume with their memory if it returns.
  if (fences.isFenced(owner, current.inc) || !Number.isFinite(handoverWaitMs(claimant, proposal, now))) {
    acceptAfterReset(claimant, attempt, proposal, now);
    return;
  }
  const { startupBarrier } = claimant.deps;
  if (
    proposal.intent.kind === "claim" &&
    proposal.intent.leavesMissing === true &&
    now.bootMs < Math.max(startupBarrier.reservedUntilMs(owner), claimant.deps.holder.outageGrace.untilMs(owner))
  ) {
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs + 1_000 });
    return;
  }
  if (!fences.isAsked(owner, current.inc)) {
    // Fencing this host's own older incarnation harms nobody, and lagging voters may never report it late.
    const own = owner === claimant.deps.self && current.inc < claimant.deps.holder.identity.inc;
    const fromMs = own ? now.bootMs : fenceableFromMs(claimant, proposal, owner, current.inc);
    if (fromMs > now.bootMs) {
      askUndecidedVoters(claimant, owner, current.inc, now);
      const retryAtMs = Math.min(fromMs, now.bootMs + claimant.deps.membership.config.profile.fenceMs);
      const minorityFlag = isMinorityValue(claimant, proposal) ? ({ isLeftOver: true } as const) : {};
      claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs, ...minorityFlag });
      return;
    }
    fences.ask(owner, current.inc, now);
  }
  proposal.phase = "fencing";
}

/** Continues with a fenced owner's register once that host has been reset too (protocol, step 27). */
export function acceptAfterReset(claimant: Claiming, attempt: Attempt, proposal: Proposal, now: Now): void {
  const waitMs = handoverWaitMs(claimant, proposal, now);
  if (waitMs === 0) {
    accept(claimant, attempt, proposal, now);
    return;
  }
  const retryAtMs = now.bootMs + (Number.isFinite(waitMs) ? Math.ceil(waitMs) : unguardedRetryMs);
  claimant.finish(attempt, proposal, { kind: "elsewhere", value: proposal.best?.value, retryAtMs });
}

function handoverWaitMs({ deps }: Claiming, { guest, intent, best, holderClaim }: Proposal, now: Now): number {
  const claim = holderClaim ?? best?.value;
  return claim === undefined ? 0 : deps.handoverWaitMs("leader" in intent ? intent.leader : guest, claim, now);
}

/**
 * If an owner died soon after its first claim, a voter that never received its renewal reports it as neither late nor
 * alive. A FENCE request makes that voter decide, and list the owner as late from then on.
 */
function askUndecidedVoters({ deps, fences }: Claiming, owner: string, inc: number, now: Now): void {
  const undecided = deps.holder.late.silentOn(deps.membership.voterIds, owner, inc, now);
  if (undecided.length > 0) fences.askOnce(owner, inc, undecided);
}

/**
 * Judged from PREPARE and RENEW replies. Checking first keeps a minority from fencing a live host, which would lose
 * those voters permanently.
 *
 * One voter's word suffices for a host that advertises a newer incarnation. No RENEW reply lists such a host as late,
 * and a voter that missed the claim says nothing about its owner.
 */
export function fenceableFromMs(claimant: Claiming, proposal: Proposal, host: string, inc: number): number {
  const { membership, holder, advertisedInc } = claimant.deps;
  const named = [...proposal.owners.values()].filter((o) => o.host === host && o.inc === inc).map((o) => o.fromMs);
  const byPromises =
    advertisedInc(host) > inc ? Math.min(...named) : reachedByMajority(membership.config.voters.length, named);
  return Math.min(byPromises, holder.late.fenceableFromMs(membership.voterIds, host, inc));
}

export function isMinorityValue({ deps: { rules, membership } }: Claiming, { best }: Proposal): boolean {
  return !rules.isQuorum(membership.voterIds, best?.at ?? []);
}

/** Once a claim and all its resource claims are ready, the next flush sends them in one ACCEPT. */
export function accept(claimant: Claiming, attempt: Attempt, proposal: Proposal, now: Now): void {
  const { holder, rules, membership } = claimant.deps;
  const unpins =
    proposal.intent.kind === "refresh" &&
    proposal.best?.value.run.pin !== undefined &&
    proposal.value?.run.pin === undefined;
  if (unpins && !rules.pins.mayUnpin(holder.isLeased(now))) {
    claimant.fail(attempt, proposal, "this host has no lease", now);
    return;
  }
  proposal.phase = "ready";
  if (proposal.value !== undefined && !("leader" in proposal.intent))
    proposal.value = { ...proposal.value, ...stopToWrite(claimant.deps, proposal, now) };
  const group = attempt.groupOf(proposal);
  const [leader] = group;
  if (leader?.value === undefined || group.some(({ phase }) => phase !== "ready")) return;
  if (leader.intent.kind === "claim" && !rules.leaseSuffices(holder.remainingMs(now), membership.config)) {
    claimant.fail(attempt, leader, "the lease expires too soon", now);
    return;
  }
  const [, ...resources] = group;
  if (
    leader.intent.kind === "claim" &&
    !rules.claimsPromisedUuid(hasPromisedUuid(claimant.deps.resourcesOf(leader.guest, leader.intent), resources))
  ) {
    claimant.fail(attempt, leader, "its name has gone to another guest", now);
    return;
  }
  const unfenced = allUnfenced([
    leader.value.run.unfenced,
    ...resources.map(({ inheritedUnfenced }) => inheritedUnfenced),
  ]);
  if (unfenced === undefined) {
    claimant.fail(attempt, leader, tooManyUnfenced, now);
    return;
  }
  const name = isTicketVoid(leader, resources) ? claimant.newRunName() : leader.value.run.name;
  const run = { ...leader.value.run, name, unfenced };
  leader.value = { ...leader.value, run };
  // A renamed guest needs the record of its former name, and its own records must outrank it.
  const version = resources.find(({ inheritedVersion }) => inheritedVersion !== undefined)?.inheritedVersion;
  if (leader.intent.kind === "claim" && version !== undefined) {
    const epoch = Math.max(leader.value.epoch, claimEpoch(claimant.deps, version.epoch));
    leader.value = { ...leader.value, epoch, run: { ...run, version: rules.versionAfterRename(run.version, version) } };
  }
  write(claimant, attempt, group);
}

/** A claim may wait for a fence for so long that policy gives the name to a guest with another UUID. */
function hasPromisedUuid(wanted: readonly string[], resources: readonly Proposal[]): boolean {
  const promised = wanted.find(isUuid);
  return resources.every((resource) => !isUuid(resource.guest) || resource.guest === (promised ?? resource.guest));
}

/** Whether a guest of another name has held this guest's UUID or one of its disks since the migration. */
function isTicketVoid({ intent, guest }: Proposal, resources: readonly Proposal[]): boolean {
  if (intent.kind !== "claim" || intent.ticket === undefined) return false;
  return resources.some(({ best }) => (best?.value.heldBy ?? guest) !== guest);
}

export function write(claimant: Claiming, attempt: Attempt, group: readonly Proposal[]): void {
  const [leader] = group;
  if (leader?.value === undefined || group.some(({ phase }) => phase !== "ready")) return;
  const inherited = leader.intent.kind === "refresh" ? group.flatMap((each) => each.inheritedUnfenced ?? []) : [];
  if (inherited.length > 0) claimant.deps.onInheritedOwners(leader.guest, inherited);
  for (const each of group) {
    each.value ??= resourceValue(claimant, each, leader.guest, leader.value.run);
    each.phase = "accepting";
    each.rejections.length = 0;
    attempt.readyToAccept(each.guest);
  }
}

function resourceValue({ deps }: Claiming, resource: Proposal, heldBy: GuestId, { name }: Run): RegisterValue {
  const { self, holder, rules } = deps;
  const current = resource.best?.value;
  const { inc } = holder.identity;
  if (current?.owner === self && current.inc === inc && current.heldBy === heldBy && current.run.name === name)
    return current;
  return { owner: self, inc, epoch: rules.nextEpoch(current?.epoch ?? 0), run: namedRun(name), heldBy };
}
