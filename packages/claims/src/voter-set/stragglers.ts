/**
 * Activates the voters of a new set that missed the copy because they were off or partitioned while a majority
 * completed the change.
 *
 * Otherwise they would never serve, and the set would fail with the next lost voter. So the coordinator keeps the copy
 * and retries them periodically. A late copy is as safe as a timely one: such a voter has promised and accepted nothing
 * in the new set, and anything chosen since is held by a majority of the others.
 */

import type { HostId, Voter, VoterId } from "../base/types.ts";
import type { VoterReply } from "../formats/messages.ts";
import type { ChangeContext } from "./context.ts";
import { type Change, deliveryTo, sendActivate, sendPages } from "./phases.ts";

export class Stragglers {
  readonly #deps: ChangeContext;
  readonly #change: Change;
  readonly #active: Set<VoterId>;

  constructor(deps: ChangeContext, change: Change, active: readonly VoterId[]) {
    this.#deps = deps;
    this.#change = change;
    this.#active = new Set(active);
  }

  /** Sends ACTIVATE to the remaining voters. Returns false if none is left, or a newer configuration is in force. */
  retry(): boolean {
    const { membership } = this.#deps;
    const remaining = this.#remaining();
    if (remaining.length === 0 || membership.config.number !== this.#change.next.number) return false;
    for (const voter of remaining) sendActivate(this.#deps, this.#change, voter);
    return true;
  }

  onReply(from: HostId, reply: VoterReply): void {
    const voter = this.#remaining().find((v) => v.voter === reply.voter && v.host === from);
    if (voter === undefined || !("copy" in reply) || reply.copy !== this.#change.copy) return;
    const delivery = deliveryTo(this.#change, voter.voter);
    const pageCount = this.#change.pages.length;
    if (reply.kind === "activate-reply" && reply.active) {
      this.#active.add(voter.voter);
      return;
    }
    if (reply.kind === "activate-reply") delivery.onIncomplete(pageCount);
    else if (!delivery.acknowledge(reply.pageNumber)) return;
    if (delivery.has(pageCount)) sendActivate(this.#deps, this.#change, voter);
    else sendPages(this.#deps, this.#change, voter);
  }

  #remaining(): readonly Voter[] {
    return this.#change.next.voters.filter(({ voter }) => !this.#active.has(voter));
  }
}
