import type { BallotsView, GuestView, HostSummary, HostView } from "../base/host.ts";
import { majority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import { bothPassed } from "../base/time.ts";
import type { ClaimValue, GuestId } from "../base/types.ts";
import type { StopOrder } from "../formats/hold-messages.ts";
import { decodeSubject, isAnnouncement, slotRegister } from "../formats/orders.ts";
import { encodeRegister, type RegisterValue } from "../formats/registers.ts";
import { shutdownMsOf } from "../guests/actions.ts";
import type { ControllerContext } from "../guests/context.ts";
import { lossText } from "../guests/leaving/lost-store.ts";
import { destroyMsOf } from "../guests/leaving/stopping.ts";
import { isSwitchedOff } from "../guests/orders/held-guests.ts";
import { awaitsConfirmation, formerOwners } from "../guests/running/disk-fence.ts";
import { needsNoLease, pinAwaits, pinOpponents } from "../guests/running/pinning.ts";
import { problemOf } from "../guests/running/problem.ts";
import { remoteProcess } from "../guests/running/remote-process.ts";
import { awaitsText, wasRestartedAfterFence } from "../guests/running/runs.ts";
import { claimedVersion, needsRecord } from "../guests/running/state-record.ts";
import { type GuestState, isActive } from "../guests/state.ts";
import type { AgentRun } from "./agent-run.ts";
import { usesPins } from "./fleet-pins.ts";
import { standbysWithGuests } from "./standby-hosts.ts";

export function guestView(context: ControllerContext, g: GuestState): GuestView {
  const { guest, phase, known, claim, startProblem, arrival } = g;
  const failed = startProblem !== undefined && !isActive(g);
  const reason = failed ? `${g.reason}; its last start here failed: ${startProblem}` : g.reason;
  const reasonCode: GuestView["reasonCode"] = g.reasonCode ?? (failed ? "START_FAILED" : undefined);
  const expected = arrival !== undefined &&
    arrival.dropped === undefined && { arrival: { from: arrival.from, ticket: arrival.ticket } };
  const version = claimedVersion(g);
  const former = formerOwners(context, g);
  const stoppedBy = context.holds.stops.stoppedBy(guest);
  const awaitedHost = context.here.awaitedHosts.get(guest);
  const takenDisks = context.claimant.takenDisks.of(guest);
  const view = {
    guest,
    phase,
    reason,
    ...(reasonCode !== undefined && { reasonCode }),
    owned: claim.is === "owned",
    ...(version && { record: { version, isPending: g.isVersionPending } }),
    ...(g.knownVersion !== undefined && g.promise?.mode !== "gossip" && { requiredRecord: g.knownVersion }),
    ...(needsRecord(g) && { needsRecord: true as const }),
    ...(claim.is === "owned" && claim.claim.staleCopy === true && { hasStaleCopy: true as const }),
    ...(isOwnerLate(context, g) && { isOwnerLate: true as const }),
    ...expected,
    ...(takenDisks && { takenDisks }),
    ...(g.diskResponse && { diskResponse: g.diskResponse }),
    ...pinView(context, g),
    ...(awaitedHost !== undefined && { awaitedHost }),
    ...(g.promise?.mode === "gossip" && { isInGossipMode: true as const }),
    ...(stoppedBy !== undefined && { stoppedBy }),
    ...(g.promise?.after !== undefined && { after: g.promise.after }),
    ...(claim.is === "owned" && g.awaits !== undefined && { startAwaits: awaitsText(g, g.awaits) }),
    ...(startProblem !== undefined && awaitsConfirmation(g) && { diskFenceWait: startProblem }),
    ...(claim.is === "owned" && wasRestartedAfterFence(g) && { wasRestartedAfterFence: true as const }),
    ...(g.storeLoss !== undefined && isActive(g) && { storeLoss: lossText(g.storeLoss) }),
    ...(former.length > 0 && {
      formerOwners: [...new Set(former.map(({ host }) => host))],
      formerIncarnations: former,
    }),
    ...(g.drainWaits !== undefined && { drainWaits: g.drainWaits }),
    ...(claim.is === "owned" && g.runs.short > 1 && { crashes: g.runs.short }),
  };
  return known === undefined ? view : { ...view, claim: claimValue(known) };
}

/** A claim seldom changes, and every convergence run and snapshot asks for those of all guests. */
const claimValues = new WeakMap<RegisterValue, ClaimValue>();

function claimValue(known: RegisterValue): ClaimValue {
  const value =
    claimValues.get(known) ?? encodeRegister({ ...known, run: { ...known.run, pin: undefined, guard: undefined } });
  claimValues.set(known, value);
  return value;
}

function pinView(context: ControllerContext, g: GuestState): Partial<GuestView> {
  const { self, pins } = context;
  const owner = g.known?.owner;
  if (needsNoLease(context, g)) return { pinnedTo: self };
  if (owner && pins.isElsewhere(g.known)) return owner === self ? { isPinnedToPredecessor: true } : { pinnedTo: owner };
  const opponents = pinOpponents(context, g);
  if (opponents.length > 0) return { pinOpponents: opponents };
  const awaited = pinAwaits(context, g);
  return awaited === undefined || awaited.length === 0 ? {} : { pinAwaits: awaited };
}

function isOwnerLate({ self, holder, membership }: ControllerContext, { known }: GuestState): boolean {
  if (known === undefined || known.owner === null || known.owner === self) return false;
  return Number.isFinite(holder.late.fenceableFromMs(membership.voterIds, known.owner, known.inc));
}

export function hostView(agentRun: AgentRun, now: Now, scope?: "owned"): HostView {
  const all = [...agentRun.guests.context.all.values()];
  const guests = (scope === undefined ? all : all.filter(({ claim }) => claim.is === scope)).map((g) => {
    const problem = problemOf(g);
    const mayRunOn = remoteProcess(agentRun.guests.context, g, now);
    const view = {
      ...guestView(agentRun.guests.context, g),
      ...(problem !== undefined && { trouble: problem }),
      ...(mayRunOn && { mayRunOn }),
    };
    const time = shutdownTime(agentRun.guests.context, g, now);
    return time === undefined ? view : { ...view, reason: `${view.reason}; ${time}` };
  });
  return { ...hostSummary(agentRun, now), ...stopsView(agentRun, now), guests };
}

/** Says how long a guest that was asked to shut down may still take; undefined for any other guest. */
function shutdownTime(context: ControllerContext, g: GuestState, now: Now): string | undefined {
  const sinceMs = g.stoppingSinceMs;
  if (g.phase !== "stopping" || sinceMs === undefined || !isActive(g)) return undefined;
  const seconds = Math.ceil(Math.max(0, destroyMsOf(context, g, sinceMs) - now.bootMs) / 1_000);
  const isExtended = seconds > 0 && now.bootMs > sinceMs + shutdownMsOf(g);
  return isExtended
    ? "it is not powered off while it still writes to its disks, for at most 30 min"
    : `it has ${seconds} s left to shut down by itself`;
}

export function hostSummary(agentRun: AgentRun, now: Now): HostSummary {
  const { holder, membership, voter, holds, longLease } = agentRun;
  const { config } = membership;
  const extendedLeases = agentRun.extendedLeases.list(now).map((each) => agentRun.standbyQueries.describe(each, now));
  const standbys = standbysWithGuests(agentRun.guests.context, extendedLeases, now);
  const view: HostSummary = {
    config,
    inc: holder.identity.inc,
    life: holder.identity.life,
    leaseRemainingMs: holder.remainingMs(now),
    ...(!holds.isEmpty && {
      holds: {
        orders: holds
          .list(now)
          .filter(({ subject, remainingMs }) => remainingMs > 0 && !isAnnouncement(decodeSubject(subject))),
        isSettled: longLease.isSettled && (!agentRun.here.switchingOff || isSwitchedOff(agentRun.guests.context)),
      },
    }),
    ...siteView(agentRun, now),
    ...(!agentRun.grace.mayStop(now) && { preparesRestart: true }),
    ...(agentRun.here.draining && { drainTerms: agentRun.here.drainTerms }),
    ...(agentRun.here.cordon !== undefined && { cordoned: true }),
    ...(usesPins(agentRun) && { usesPins: true }),
    ...(extendedLeases.length > 0 && { extendedLeases }),
    ballots: ballotsView(agentRun, now),
    ...(standbys.length > 0 && { standbysWithGuests: standbys }),
    votersHeard: holder.reachableVoters(now),
    votersNeeded: majority(config.voters.length),
  };
  if (voter === undefined) return view;
  const live = [...voter.state.leases.values()].filter((lease) => !bothPassed(lease.expires, now)).length;
  const { active } = voter;
  const sealed = voter.state.sealed !== undefined;
  const registers = voter.state.registers.size;
  return { ...view, voter: { active, liveHosts: live, quarantineMs: voter.quarantineMs(now), sealed, registers } };
}

function ballotsView({ claimant: { time, counts }, membership }: AgentRun, now: Now): BallotsView {
  const slow = time.slowVoters(now);
  const slowVoters = membership.config.voters.flatMap(({ voter, host }) => {
    const ms = slow.get(voter);
    return ms === undefined ? [] : { host, answerMs: Math.round(ms) };
  });
  return { answerMs: Math.round(time.expectedMs(now)), slowVoters, ...counts };
}

function siteView(
  { shutdown, slotRequests, holds }: AgentRun,
  now: Now,
): Pick<HostSummary, "shutdown" | "maintenance" | "quorumLeftWith"> {
  const maintenance = slotRequests.slot(now);
  const quorumLeftWith = holds.quorumLosses.flatMap(({ owner }) => owner ?? []);
  return {
    ...(shutdown.view && { shutdown: shutdown.view }),
    ...(maintenance && { maintenance }),
    ...(quorumLeftWith.length > 0 && { quorumLeftWith }),
  };
}

/** A command whose ballot is still open is listed in place of the guest's order. */
export function stopsView(agentRun: AgentRun, now: Now, only?: GuestId): Pick<HostView, "stops"> {
  const { holds, stopCommands, membership, guests } = agentRun;
  const [{ stops }, { pending }] = [holds, stopCommands];
  if (stops.isEmpty && pending.length === 0) return {};
  const commanded = new Set(pending.map(({ guest }) => guest));
  const known = only === undefined ? stops.list(now) : [stops.latest(only, undefined, now) ?? []].flat();
  const chosen = known.filter(({ guest }) => !commanded.has(guest));
  // A stop is also kept in each voter's own list, which reports only the newest. It counts once enough lists have it.
  const isConfirmed = (order: StopOrder) =>
    stops.overflow(order.guest) !== undefined ||
    guests.context.rules.isStopConfirmed(membership.voterIds, stops.votersWith(order));
  return {
    stops: [
      ...pending.map((order) => ({ ...order, isConfirmed: false })),
      ...chosen.map((order) => ({ ...order, isConfirmed: isConfirmed(order) })),
    ].filter(({ guest }) => guest !== slotRegister && guest === (only ?? guest)),
  };
}
