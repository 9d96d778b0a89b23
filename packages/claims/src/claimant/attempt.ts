/** One ballot and the guests that share it: at most {@link guestsPerMessage}, so that they fit into one message. */

import type { Now } from "../base/time.ts";
import type { Ballot, GuestId, VoterId } from "../base/types.ts";
import { type Accept, guestsPerMessage, type Prepare } from "../formats/messages.ts";
import { encodeRegister } from "../formats/registers.ts";
import type { BallotTime } from "./ballot-time.ts";
import type { ClaimantDependencies } from "./dependencies.ts";
import type { Intent, Proposal, SideIntent } from "./proposal.ts";
import type { ResourceId } from "./resource-claims.ts";

export class Attempt {
  static readonly guestsMax = guestsPerMessage;

  readonly key: string;
  readonly ballot: Ballot;
  /** When (boot time) the ballot began, when it last sent a new request, and when it last sent any. */
  readonly beganMs: number;
  askedMs: number;
  sentMs: number;
  readonly proposals = new Map<GuestId, Proposal>();
  /** Guests that fail together retry together. Separate ballots would add load to voters that were too slow. */
  jitter: number | undefined;
  readonly #toPrepare = new Set<GuestId>();
  readonly #toAccept = new Set<GuestId>();
  readonly #time: BallotTime;

  constructor(ballot: Ballot, time: BallotTime, now: Now) {
    this.key = attemptKey(ballot);
    this.ballot = ballot;
    this.#time = time;
    this.beganMs = now.bootMs;
    this.askedMs = now.bootMs;
    this.sentMs = now.bootMs;
  }

  addClaim(guest: GuestId, intent: Intent, resources: readonly ResourceId[]): void {
    this.add(guest, intent, resources);
    for (const resource of resources) this.add(resource, { kind: "hold", leader: guest });
  }

  add(guest: GuestId, intent: Intent | SideIntent, resources: readonly ResourceId[] = []): void {
    this.#toPrepare.add(guest);
    this.proposals.set(guest, {
      guest,
      intent,
      resources,
      phase: "preparing",
      promises: [],
      rejections: [],
      accepts: [],
      best: undefined,
      owners: new Map(),
      value: undefined,
      inheritedUnfenced: [],
      inheritedVersion: undefined,
    });
  }

  /** Returns the guest's own proposal followed by its resource claims; empty if the guest's proposal has ended. */
  groupOf({ guest, intent }: Proposal): readonly Proposal[] {
    const leader = this.proposals.get("leader" in intent ? intent.leader : guest);
    return leader === undefined
      ? []
      : [leader, ...leader.resources.flatMap((resource) => this.proposals.get(resource) ?? [])];
  }

  /** Removes a guest's proposal and all proposals made on its behalf. @returns their register names */
  remove(guest: GuestId): readonly GuestId[] {
    const names: GuestId[] = [];
    this.proposals.forEach(({ intent }, name) => {
      if (name === guest || ("leader" in intent && intent.leader === guest)) names.push(name);
    });
    for (const name of names) this.proposals.delete(name);
    return names;
  }

  readyToAccept(guest: GuestId): void {
    this.#toAccept.add(guest);
  }

  #sendPrepare(deps: ClaimantDependencies, isSelected: (proposal: Proposal) => boolean): void {
    const { outbox, membership } = deps;
    for (const { voter, host } of membership.config.voters) {
      const open = [...this.proposals.values()].filter(
        (proposal) => proposal.phase === "preparing" && isSelected(proposal) && !answered(proposal, voter),
      );
      for (let at = 0; at < open.length; at += guestsPerMessage) {
        const guests = open.slice(at, at + guestsPerMessage).map((proposal) => proposal.guest);
        const request: Prepare = { kind: "prepare", ...header(deps), ballot: this.ballot, guests };
        outbox.send(host, request);
      }
    }
  }

  flush(deps: ClaimantDependencies, now: Now): void {
    if (this.#toPrepare.size + this.#toAccept.size === 0) return;
    this.askedMs = now.bootMs;
    this.sentMs = now.bootMs;
    if (this.#toPrepare.size > 0) {
      this.#time.onSent(this.key, "prepare", now);
      this.#sendPrepare(deps, (proposal) => this.#toPrepare.has(proposal.guest));
    }
    if (this.#toAccept.size > 0) {
      this.#time.onSent(this.key, "accept", now);
      this.#sendAccept(deps, (proposal) => this.#toAccept.has(proposal.guest));
    }
    this.#toPrepare.clear();
    this.#toAccept.clear();
  }

  /** When (boot time) the missing answers are overdue. */
  overdueMs(now: Now): number {
    return this.sentMs + this.#time.resendMs(now, this.sentMs - this.askedMs);
  }

  /** Sends each voter only what it has not answered. */
  resend(deps: ClaimantDependencies, now: Now): void {
    this.sentMs = now.bootMs;
    this.#time.onResent(this.key, now);
    this.#sendPrepare(deps, () => true);
    this.#sendAccept(deps, () => true);
  }

  #sendAccept(deps: ClaimantDependencies, isSelected: (proposal: Proposal) => boolean): void {
    const { outbox, membership } = deps;
    for (const { voter, host } of membership.config.voters) {
      const values: Accept["values"][number][] = [];
      for (const proposal of this.proposals.values())
        if (
          proposal.phase === "accepting" &&
          proposal.value !== undefined &&
          isSelected(proposal) &&
          !proposal.accepts.includes(voter)
        )
          values.push({ guest: proposal.guest, value: encodeRegister(proposal.value) });
      if (values.length > 0) outbox.send(host, { kind: "accept", ...header(deps), ballot: this.ballot, values });
    }
  }
}

export function attemptKey(ballot: Ballot): string {
  return `${ballot.n}/${ballot.host}/${ballot.life}`;
}

function answered(proposal: Proposal, voter: VoterId): boolean {
  return proposal.promises.includes(voter) || proposal.rejections.includes(voter);
}

function header({ membership, holder }: ClaimantDependencies) {
  return { fleet: membership.fleet, cfg: membership.config.number, life: holder.identity.life };
}
