import type { Ballot, Configuration, HostId, Voter, VoterId } from "../base/types.ts";
import type {
  InstallReply,
  Message,
  ProposeConfigReply,
  SnapshotPage,
  SnapshotReply,
  VoterReply,
} from "../formats/messages.ts";
import { baselineCursor, isPastBaseline } from "../voter/snapshot-source.ts";
import type { ChangeContext } from "./context.ts";
import { Delivery } from "./delivery.ts";
import { MergedState } from "./merged-state.ts";

export interface Change {
  readonly old: Pick<Configuration, "number" | "voters">;
  next: Configuration;
  readonly ballot: Ballot;
  /** Identifies this copy, so that pages of different copies are never mixed. */
  readonly copy: string;
  phase:
    | "choosing"
    | "precopying"
    | "preinstalling"
    | "writing"
    | "sealing"
    | "copying"
    | "installing"
    | "activating"
    | "complete"
    | "rejected";
  /** Resend periods since the phase began or a page arrived. */
  idlePeriods: number;
  responders: VoterId[];
  rejections: VoterId[];
  best: { readonly ballot: Ballot; readonly next: Configuration } | undefined;
  readonly wanted: Configuration;
  readonly activated: VoterId[];
  readonly snapshots: Map<VoterId, { readonly hosts: SnapshotPage["hosts"][]; cursor: string; whole: boolean }>;
  readonly merged: MergedState;
  pages: readonly SnapshotPage[];
  readonly deliveries: Map<VoterId, Delivery>;
}

/** Resend periods without a page until the change skips the baseline: releases up to 0.2.0+500fbbe serve none. */
const baselinePeriods = 6;
/** Resend periods without progress until a change that has sealed nobody is abandoned. */
const abandonPeriods = 20;

export function newChange(
  old: Change["old"],
  next: Configuration,
  phase: Change["phase"],
  ballot: Ballot,
  copy: string,
): Change {
  return {
    old,
    next,
    wanted: next,
    ballot,
    copy,
    phase,
    responders: [],
    rejections: [],
    best: undefined,
    idlePeriods: 0,
    activated: [],
    snapshots: new Map(),
    merged: new MergedState(),
    pages: [],
    deliveries: new Map(),
  };
}

function enter(change: Change, phase: Change["phase"]): void {
  change.phase = phase;
  change.idlePeriods = 0;
  change.responders = [];
  change.rejections = [];
}

/**
 * A failed host's long lease outlasts its hold, and only the voters know of it. They ignore a proposal meanwhile, so
 * repeating it shows when a majority can be sealed.
 */
export function askAgainBeforeSeal(change: Change): void {
  enter(change, "writing");
}

/** Advances the timeouts by one resend period. Returns false if the change must be abandoned. */
export function onResendPeriod({ rules }: ChangeContext, change: Change): boolean {
  const { phase, old, next, snapshots } = change;
  change.idlePeriods += 1;
  for (const delivery of change.deliveries.values()) delivery.retry();
  // An old answer no longer shows that its voter can be sealed.
  if (phase === "writing" && change.idlePeriods % abandonPeriods === 0) change.responders = [];
  const isServed = rules.isQuorum(ids(old.voters), [...snapshots.keys()]);
  if (phase === "precopying" && !isServed && change.idlePeriods > baselinePeriods) enter(change, "writing");
  // A majority suffices, but wait while the others make progress, so the new set tolerates a failure at once.
  if (phase === "preinstalling" && change.idlePeriods > 1 && rules.isQuorum(ids(next.voters), change.responders))
    enter(change, "writing");
  // A minority's rejection is final for this ballot, and the voters that could outweigh it may be gone for good.
  const mayBeFutile = phase === "precopying" || phase === "preinstalling" || change.rejections.length > 0;
  return !mayBeFutile || change.idlePeriods <= abandonPeriods;
}

function ids(voters: readonly Voter[]): readonly VoterId[] {
  return voters.map(({ voter }) => voter);
}

export function sendPhase(deps: ChangeContext, change: Change): void {
  const { membership, holder, outbox } = deps;
  const header = { fleet: membership.fleet, life: holder.identity.life, cfg: change.old.number };
  const to = (voters: readonly Voter[], message: (v: Voter) => Message | undefined) => {
    for (const voter of voters) {
      const sent = change.responders.includes(voter.voter) ? undefined : message(voter);
      if (sent !== undefined) outbox.send(voter.host, sent);
    }
  };
  const { old, next, ballot, phase } = change;
  switch (phase) {
    case "choosing":
      to(old.voters, () => ({ kind: "propose-config", ...header, phase: "prepare", ballot }));
      return;
    case "writing":
      to(old.voters, () => ({ kind: "propose-config", ...header, phase: "accept", ballot, next }));
      return;
    case "sealing":
      to(old.voters, () => ({ kind: "seal", ...header, next }));
      return;
    case "precopying":
      for (const voter of old.voters) requestSnapshot(deps, change, voter);
      for (const voter of next.voters) sendPages(deps, change, voter);
      return;
    case "copying":
      // Voters that missed the seal may be needed if a member of the sealed majority fails.
      if (change.idlePeriods > 0) to(old.voters, () => ({ kind: "seal", ...header, next }));
      for (const voter of old.voters) requestSnapshot(deps, change, voter);
      return;
    case "preinstalling":
    case "installing":
      for (const voter of next.voters) sendPages(deps, change, voter);
      return;
    case "activating":
      for (const voter of next.voters) if (!change.responders.includes(voter.voter)) sendActivate(deps, change, voter);
      return;
    case "complete":
    case "rejected":
      return;
  }
}

function cursorOf({ snapshots, phase }: Change, voter: VoterId): string {
  return snapshots.get(voter)?.cursor ?? (phase === "copying" ? "" : baselineCursor);
}

function requestSnapshot({ membership, holder, outbox }: ChangeContext, change: Change, { voter, host }: Voter): void {
  const cursor = cursorOf(change, voter);
  if (change.snapshots.get(voter)?.whole === true || (change.phase !== "copying" && isPastBaseline(cursor))) return;
  const { life } = holder.identity;
  outbox.send(host, { kind: "snapshot", fleet: membership.fleet, life, cfg: change.old.number, cursor });
}

export function deliveryTo({ deliveries }: Change, voter: VoterId): Delivery {
  const delivery = deliveries.get(voter) ?? new Delivery();
  deliveries.set(voter, delivery);
  return delivery;
}

export function sendPages({ membership, holder, outbox }: ChangeContext, change: Change, voter: Voter): void {
  const { next, copy, pages, old } = change;
  const header = { fleet: membership.fleet, life: holder.identity.life, cfg: old.number };
  for (const pageNumber of deliveryTo(change, voter.voter).take(pages.length)) {
    const page = pages[pageNumber] as SnapshotPage;
    outbox.send(voter.host, { kind: "install", ...header, next, copy, pageNumber, pageCount: pages.length, page });
  }
}

export function sendActivate({ membership, holder, outbox, holds }: ChangeContext, change: Change, voter: Voter): void {
  const { next, copy, pages, old } = change;
  const header = { fleet: membership.fleet, life: holder.identity.life, cfg: old.number };
  outbox.send(voter.host, {
    kind: "activate",
    ...header,
    next,
    copy,
    pageCount: pages.length,
    ...holds.stops.forMessage(),
  });
}

export function onChangeReply(deps: ChangeContext, change: Change, from: HostId, reply: VoterReply): void {
  if (reply.cfg !== change.old.number) return;
  const set =
    reply.kind === "install-reply" || reply.kind === "activate-reply" ? change.next.voters : change.old.voters;
  if (!set.some((v) => v.voter === reply.voter && v.host === from)) return;
  switch (reply.kind) {
    case "propose-config-reply":
      onProposed(deps, change, reply);
      return;
    case "seal-reply":
      if (change.phase !== "sealing" || !reply.sealed) return;
      advance(deps, change, change.old.voters, reply.voter, "copying");
      return;
    case "snapshot-reply":
      onSnapshotPage(deps, change, reply, from);
      return;
    case "install-reply":
      onInstalled(deps, change, reply, from);
      return;
    case "activate-reply":
      if (change.phase !== "activating" || reply.copy !== change.copy) return;
      // This voter missed the copy and may be needed, because a voter that has it may have failed since.
      if (!reply.active) {
        deliveryTo(change, reply.voter).onIncomplete(change.pages.length);
        sendPages(deps, change, { voter: reply.voter, host: from });
        return;
      }
      change.activated.push(reply.voter);
      advance(deps, change, change.next.voters, reply.voter, "complete");
      return;
    default:
      return;
  }
}

/** Counts one voter; a majority of `set` ends the phase. */
function advance(
  deps: ChangeContext,
  change: Change,
  set: readonly Voter[],
  voter: VoterId,
  phase: Change["phase"],
): void {
  change.responders.push(voter);
  if (deps.rules.isQuorum(ids(set), change.responders)) enter(change, phase);
}

/** The highest accepted proposal wins over this host's own, which is then dropped. */
function onProposed(deps: ChangeContext, change: Change, reply: ProposeConfigReply): void {
  const expected = change.phase === "choosing" ? "prepare" : change.phase === "writing" ? "accept" : undefined;
  if (reply.phase !== expected || reply.ballot.n !== change.ballot.n) return;
  if (reply.rejectedBy !== undefined) {
    if (!change.rejections.includes(reply.voter)) change.rejections.push(reply.voter);
    if (deps.rules.isQuorum(ids(change.old.voters), change.rejections)) change.phase = "rejected";
    return;
  }
  if (reply.phase === "accept") {
    advance(deps, change, change.old.voters, reply.voter, "sealing");
    return;
  }
  const { acceptedBallot, next } = reply;
  if (acceptedBallot !== undefined && next !== undefined)
    if (change.best === undefined || deps.rules.isHigher(acceptedBallot, change.best.ballot))
      change.best = { ballot: acceptedBallot, next };
  advance(deps, change, change.old.voters, reply.voter, "precopying");
  if (change.best !== undefined) change.next = change.best.next;
}

/**
 * Baselines from a majority begin the copy, and complete snapshots from a majority finish it. The highest ballot and
 * every fence are kept.
 */
function onSnapshotPage(deps: ChangeContext, change: Change, reply: SnapshotReply, from: HostId): void {
  const { phase, snapshots, merged } = change;
  if (phase !== "precopying" && phase !== "preinstalling" && phase !== "copying") return;
  const snapshot = snapshots.get(reply.voter) ?? { hosts: [], cursor: "", whole: false };
  if (snapshot.whole || reply.cursor !== cursorOf(change, reply.voter)) return;
  snapshots.set(reply.voter, snapshot);
  snapshot.hosts.push(reply.page.hosts);
  snapshot.cursor = reply.nextCursor ?? "";
  snapshot.whole = reply.nextCursor === undefined;
  merged.add(reply.page.registers);
  change.idlePeriods = 0;
  requestSnapshot(deps, change, { voter: reply.voter, host: from });
  if (phase === "preinstalling") return;
  if (phase === "precopying" && merged.fillsPage) {
    change.pages = [...change.pages, ...merged.takePages([])];
    for (const voter of change.next.voters) sendPages(deps, change, voter);
  }
  const read = [...snapshots].filter(([, s]) => s.whole || (phase === "precopying" && isPastBaseline(s.cursor)));
  const readFrom = read.map(([voter]) => voter);
  if (!deps.rules.copiesFrom(ids(change.old.voters), readFrom)) return;
  const hosts = phase === "copying" ? read.flatMap(([, s]) => s.hosts.flat()) : [];
  change.pages = [...change.pages, ...merged.takePages(hosts)];
  enter(change, phase === "copying" ? "installing" : "preinstalling");
}

function onInstalled(deps: ChangeContext, change: Change, reply: InstallReply, from: HostId): void {
  const delivery = deliveryTo(change, reply.voter);
  if (reply.copy !== change.copy || !delivery.acknowledge(reply.pageNumber)) return;
  const voter = { voter: reply.voter, host: from };
  change.idlePeriods = 0;
  if (!delivery.has(change.pages.length)) sendPages(deps, change, voter);
  else if (change.phase === "activating") sendActivate(deps, change, voter);
  else if (change.phase === "installing") advance(deps, change, change.next.voters, reply.voter, "activating");
  else if (change.phase === "preinstalling" && change.responders.push(reply.voter) === change.next.voters.length)
    enter(change, "writing");
}
