/** Issues and reads the order to shut the whole fleet down, and ends all announcements once the power is back. */

import type { OperatorCommand } from "../base/events.ts";
import type { Now } from "../base/time.ts";
import { holdMaxMs, skewMs } from "../formats/hold-messages.ts";
import type { OrderSubject } from "../formats/orders.ts";
import type { ControllerContext } from "../guests/context.ts";
import { reachesQuorum } from "./presence.ts";

/**
 * How long an order lasts beyond the shutdown's deadline. Hosts derive the deadline from it, because an order has no
 * field for a second time.
 */
const beyondDeadlineMs = holdMaxMs / 2;
/** The longest time that an operator can allow. An order without a deadline gets twice as much. */
export const shutdownWithinMaxMs = beyondDeadlineMs / 2;
/** An upper bound on how long a voter keeps responding after it has announced its power-off. */
const exitMs = 15_000;
/**
 * No agent powers its host off sooner than this after the order. NUT's primary acts up to 25 s after its secondaries,
 * and unless it has, the UPS never cycles the power to boot the hosts again.
 */
export const powerOffDelayMs = 30_000;
/** Every command that waits for the shutdown has seen its result within this time. */
const resultMs = 5_000;
const shutdown: OrderSubject = { kind: "fleet-shutdown" };
const powerOff: OrderSubject = { kind: "fleet-power-off" };
const subjects = [powerOff, shutdown];

export class FleetShutdown {
  readonly #context: ControllerContext;
  #awaitsFirstLease: boolean;
  /** The serial of an order that the voters already had when this host booted. */
  #inherited: number | undefined;
  #quorum: { readonly sinceMs: number; readonly serial: number } | undefined;

  constructor(context: ControllerContext, hasBooted: boolean, now: Now) {
    this.#context = context;
    this.#awaitsFirstLease = hasBooted;
    // A stored order is ended and not just dropped, or a host that stayed up would bring it back.
    if (context.rules.shutdown.endsAtBoot(hasBooted)) this.#expire(now);
  }

  /** Returns the shutdown that is in force, with its deadline in boot time. */
  order(now: Now): { readonly deadlineMs: number; readonly powersOff: boolean } | undefined {
    const { holds } = this.#context;
    const order = holds.inForce(shutdown);
    if (order === undefined) return undefined;
    const deadlineMs = order.untilMs - beyondDeadlineMs;
    return {
      deadlineMs: deadlineMs - now.bootMs > shutdownWithinMaxMs ? Number.POSITIVE_INFINITY : deadlineMs,
      powersOff: holds.inForce(powerOff) !== undefined,
    };
  }

  /**
   * Orders the shutdown. A repeated command can bring the deadline forward, and can add the power-off. Otherwise it
   * issues no new order, because the hosts that are already off would not end that one at their boot.
   */
  begin({ withinMs, powersOff, stamp: serial }: Extract<OperatorCommand, { kind: "shutdown" }>, now: Now): void {
    const { holds } = this.#context;
    const currentMs = (holds.inForce(shutdown)?.untilMs ?? Number.POSITIVE_INFINITY) - now.bootMs;
    const remainingMs = beyondDeadlineMs + (withinMs ?? beyondDeadlineMs);
    const order = { serial, remainingMs: Math.min(currentMs, remainingMs) };
    // A new shutdown must not inherit the power-off of an earlier one, which can outlast a shortened order.
    if (!Number.isFinite(currentMs)) holds.expire(powerOff, now);
    if (powersOff && this.order(now)?.powersOff !== true) holds.order(powerOff, order, now);
    if (remainingMs < currentMs - skewMs) holds.order(shutdown, order, now);
    this.#inherited = undefined;
    this.#awaitsFirstLease = false;
  }

  /** Ends the shutdown with a new order, which also outranks one that has not reached this host. */
  cancel(stamp: number, now: Now): void {
    for (const subject of subjects) this.#context.holds.order(subject, { serial: stamp, remainingMs: 0 }, now);
  }

  /** @param completeMs since when (boot time) every guest of the fleet has been off, or infinity */
  tick(completeMs: number, now: Now): void {
    const { holds, holder, rules } = this.#context;
    const hasJustBooted = this.#awaitsFirstLease && holder.isLeased(now);
    if (hasJustBooted) this.#awaitsFirstLease = false;
    if (!holds.holdsAnything) return;
    const serial = holds.inForce(shutdown)?.serial;
    if (hasJustBooted) this.#inherited = serial;
    // This host was off when the order was given. It may have booted on battery, so it lets the shutdown finish.
    const waitMs = resultMs + (this.order(now)?.powersOff ? powerOffDelayMs : 0);
    const isOver = serial !== undefined && serial === this.#inherited && now.bootMs >= completeMs + waitMs;
    if (rules.shutdown.endsAtBoot(isOver)) this.#expire(now);
    this.#endCover(hasJustBooted, now);
  }

  #endCover(hasJustBooted: boolean, now: Now): void {
    const { holds, membership, rules } = this.#context;
    const losses = holds.quorumLosses;
    if (losses.length === 0 || !reachesQuorum(this.#context, now)) {
      this.#quorum = undefined;
      return;
    }
    const serial = Math.max(...losses.map((order) => order.serial));
    if (this.#quorum?.serial !== serial) this.#quorum = { sinceMs: now.bootMs, serial };
    const isLasting = now.bootMs >= this.#quorum.sinceMs + exitMs + membership.config.profile.fenceMs;
    const isBack = hasJustBooted && rules.shutdown.trustsFirstLease(this.#isVoterLeaving(now));
    if (rules.shutdown.endsCover(isBack || isLasting)) for (const { about } of losses) holds.expire(about, now);
  }

  #isVoterLeaving(now: Now): boolean {
    const { gossip, holder, membership } = this.#context;
    return membership.config.voters.some(
      ({ host, voter }) => holder.reaches(voter, now) && gossip.store.reportOf(host)?.shutdown !== undefined,
    );
  }

  #expire(now: Now): void {
    for (const subject of subjects) this.#context.holds.expire(subject, now);
  }
}
