/** Decides which stop order a write leaves in the guest's register (protocol, step 15). */

import type { Now } from "../base/time.ts";
import type { StopOrder } from "../formats/hold-messages.ts";
import { decodeSlot, slotRegister } from "../formats/orders.ts";
import type { RunId } from "../formats/run-id.ts";
import type { Rules } from "../rules/rules.ts";
import type { ClaimantDependencies } from "./dependencies.ts";
import type { Proposal } from "./proposal.ts";

/**
 * An order that this release cannot read may be a stop or its end. So it ends no run, and stays in the register. Before
 * a start it becomes an ordinary stop, which status shows and `berth start` lifts.
 */
export function stopToWrite(
  deps: ClaimantDependencies,
  proposal: Proposal,
  now: Now,
): Pick<RunId, "stop" | "unreadableStop"> {
  const { guest, intent, best } = proposal;
  const stop = orderToWrite(deps, proposal, now);
  // Each attempt is numbered above the one before, and a voter may keep it although the command fails.
  if (intent.kind === "stop" && stop !== undefined) deps.stops.noteCommand(stop);
  const unreadableStop = intent.kind === "stop" ? undefined : best?.value.unreadableStop;
  const precedesStart =
    intent.kind === "claim" ? intent.ticket === undefined : intent.kind === "refresh" && intent.precedesStart === true;
  if (unreadableStop === undefined || !precedesStart) return { stop, unreadableStop };
  const serial = Math.max(deps.stops.highestSerial, stop?.serial ?? 0) + 1;
  return { stop: { guest, by: "an order that this release cannot read", serial }, unreadableStop: undefined };
}

/**
 * Every write keeps the register's order, unless this host knows a later one: an older release drops the field when it
 * writes, and issues its own stops without it. A new order is numbered above both.
 */
function orderToWrite(
  { rules, stops }: ClaimantDependencies,
  { guest, intent, best }: Proposal,
  now: Now,
): StopOrder | undefined {
  const found = rules.inheritedStop(best?.value.stop);
  const known = stops.latest(guest, undefined, now);
  // Before a start there is no run that an outdated stop could end, so the refresh keeps it, as a claim does.
  const mayDrop = intent.kind === "refresh" && intent.precedesStart !== true;
  const isDropped = mayDrop && found !== undefined && rules.dropsUnknownStop(found, known);
  const current = isDropped ? known : stops.latest(guest, found, now);
  const above = (serial: number) => rules.nextStopSerial(serial, current?.serial ?? 0);
  if (intent.kind === "stop" && guest === slotRegister && !mayWriteSlot(rules.shutdown, intent.order, current))
    return current;
  if (intent.kind === "stop") return { ...intent.order, serial: above(intent.order.serial) };
  // A repeated release finds its own result, whose stop may have been lifted since.
  if (intent.kind === "release" && intent.stoppedItself === true && best?.value.owner !== null)
    return { guest, by: "the guest itself", serial: above(stops.highestSerial + 1) };
  return current;
}

function mayWriteSlot(rules: Rules["shutdown"], order: StopOrder, found: StopOrder | undefined): boolean {
  const [wanted, current] = [decodeSlot(order), found && decodeSlot(found)];
  const isFree = current === undefined || current.step === "free";
  const isSameRun = !isFree && current.host === wanted.host && current.run === wanted.run;
  return rules.mayWriteSlot(isSameRun, isFree && wanted.step === "draining");
}
