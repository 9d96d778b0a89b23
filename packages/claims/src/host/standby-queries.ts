/**
 * Tells the standbys of other hosts whether their guests could fail over now (protocol, step 24). The queries also show
 * which of those guests have stopped, which no advert does while their host has no agent.
 */
import type { ExtendedHost } from "../base/host.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import {
  decodeQuery,
  encodeResponse,
  type FailoverQuery,
  guestsOf,
  type Verdict,
} from "../formats/failover-queries.ts";
import { claimObstacle, mayAdopt } from "../guests/claiming/candidates.ts";
import { isFresh } from "../guests/claiming/copies.ts";
import { buildPlacementSnapshot } from "../guests/claiming/placement-input.ts";
import { expectedLocation } from "../guests/claiming/planning.ts";
import type { ControllerContext } from "../guests/context.ts";
import { hasUnguardedOwner } from "../guests/running/guarding.ts";
import type { GuestState } from "../guests/state.ts";
import { type Plan, plan } from "../placement/plan.ts";

/** A standby repeats its queries every second. This allows for one that is late. */
const recentMs = 2_500;
/** The pages of one round share a plan. */
const planValidMs = 500;

interface ReceivedPage {
  readonly host: HostId;
  readonly query: FailoverQuery;
  readonly verdicts: readonly Verdict[];
  readonly untilMs: number;
}

export class StandbyQueries {
  readonly #context: ControllerContext;
  #pages: readonly ReceivedPage[] = [];
  #planned: { readonly host: HostId; readonly untilMs: number; readonly plan: Plan } | undefined;

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  onQuery(host: HostId, text: string, now: Now): void {
    const { outbox, here } = this.#context;
    const query = decodeQuery(text);
    if (query === undefined) return;
    const untilMs = now.bootMs + recentMs;
    const others = this.#pages.filter(
      (each) => each.untilMs > now.bootMs && (each.host !== host || each.query.page !== query.page),
    );
    const named = [query, ...others.flatMap((each) => (each.host === host ? each.query : []))].flatMap(guestsOf);
    // A host that could claim nothing now may have outdated adverts. A witness never has a lease.
    const canJudge = here.policySeen && mayAdopt(this.#context, now);
    const verdicts = canJudge ? this.#judge(host, query, this.#planLoss(host, new Set(named), now), now) : [];
    this.#pages = [...others, { host, query, verdicts, untilMs }];
    const response = canJudge ? encodeResponse({ page: query.page, verdicts }) : text;
    outbox.commandExtender({ kind: "response", host, query: text, response, untilMs });
  }

  /** Adds what the host's standby has recently reported. */
  describe(extended: ExtendedHost, now: Now): ExtendedHost {
    const pages = this.#pages.filter(({ host, untilMs }) => host === extended.host && untilMs > now.bootMs);
    if (pages.length === 0) return extended;
    const having = (wanted: Verdict) =>
      pages.flatMap(({ query, verdicts }) => guestsOf(query).filter((_, index) => verdicts[index] === wanted));
    const unneeded = new Set(having("unneeded"));
    const stoppedGuests = pages.flatMap(({ query }) => query.stopped).filter((guest) => !unneeded.has(guest));
    return { ...extended, isStandby: true, stoppedGuests, unplacedGuests: having("refuses") };
  }

  #judge(host: HostId, { running, stopped }: FailoverQuery, placements: Plan, now: Now): readonly Verdict[] {
    const context = this.#context;
    const verdictOn = (guest: GuestId, isStopped: boolean): Verdict => {
      const g = context.all.get(guest);
      if (g?.promise === undefined || g.promise.guarded === true) return "unknown";
      // The charter also lists claims in progress, which another host may have won since.
      const isElsewhere = isStopped && (g.known?.owner ?? host) !== host;
      if (g.promise.wanted === "down" || isElsewhere) return "unneeded";
      if (isBound(context, host, g, now) || typeof placements.get(guest)?.host !== "string") return "refuses";
      return claimObstacle(context, g, g.promise, now) === undefined ? "takes" : "unknown";
    };
    return [...running.map((guest) => verdictOn(guest, false)), ...stopped.map((guest) => verdictOn(guest, true))];
  }

  /** Places the host's unpinned guests on the hosts that have an agent. */
  #planLoss(lost: HostId, named: ReadonlySet<GuestId>, now: Now): Plan {
    const context = this.#context;
    const { self, all, holds, rules } = context;
    const known = this.#planned;
    const isPlanned = (guest: GuestId) => known?.plan.has(guest) === true || !isMoved(all.get(guest));
    const isMoved = (g: GuestState | undefined) =>
      g?.promise !== undefined && g.promise.wanted !== "down" && !isBound(context, lost, g, now);
    if (known?.host === lost && now.bootMs < known.untilMs && [...named].every(isPlanned)) return known.plan;
    const snapshot = buildPlacementSnapshot(context, now, (g) => expectedLocation(context, g, now));
    const hasAgent = (host: HostId) =>
      host === self || (isFresh(context, host, now) && !context.keepsLease(host, now) && !holds.restartOf(host));
    const hosts = snapshot.hosts.filter(({ host }) => host !== lost && hasAgent(host));
    const guests = snapshot.guests.map((entry) =>
      all.get(entry.guest)?.promise?.eligible === true ? entry : { ...entry, avoids: [self] },
    );
    const moved = guests.filter(({ guest, host }) => (host === lost || named.has(guest)) && isMoved(all.get(guest)));
    this.#planned = {
      host: lost,
      untilMs: now.bootMs + planValidMs,
      plan: plan({ hosts, guests }, moved, rules.placement),
    };
    return this.#planned.plan;
  }
}

/** Whether a pin, a hold or the lack of a guard would keep every other host from claiming the guest. */
function isBound(context: ControllerContext, host: HostId, g: GuestState, now: Now): boolean {
  const { pins, holds } = context;
  const isHeld = holds.ofGuest(g.guest) !== undefined || holds.holdsHost(host);
  return pins.isElsewhere(g.known) || isHeld || hasUnguardedOwner(context, g, now);
}
