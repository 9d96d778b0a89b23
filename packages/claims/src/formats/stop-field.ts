/**
 * A guest's latest stop order, as a field of the `runId` of its register or advert. Like the state version, it has the
 * form of an unfenced host of incarnation 0, for which released agents fence nothing.
 */

import type { GuestId } from "../base/types.ts";
import type { StopOrder } from "./hold-messages.ts";
import { slotRegister } from "./maintenance-slot.ts";

/** The format's version, the serial, the remaining time (empty if indefinite), and who gave the order. */
const pattern = /\t!1\.(\d+)\.(\d*)\.([^\t]*)@0(?=\t|$)/;
/** Released agents reject a longer `runId`. */
const runIdLengthMax = 512;
/** A reply carries the registers of many guests, so they hold only the beginning of a long name. */
export const registerNameMax = 40;

export function stopOf(guest: GuestId, runId: string): StopOrder | undefined {
  const [, serial, remaining, by] = pattern.exec(runId) ?? [];
  if (by === undefined) return undefined;
  return { guest, serial: Number(serial), by, ...(remaining !== "" && { remainingMs: Number(remaining) }) };
}

export function withoutStop(runId: string): string {
  return runId.replace(pattern, "");
}

/** Appends the order to a `runId` that has none. The operator's name is truncated to fit. */
export function withStop(runId: string, order: StopOrder | undefined, nameMax: number): string {
  if (order === undefined) return runId;
  const { serial, remainingMs, by } = order;
  const head = `${runId}\t!1.${serial}.${remainingMs === undefined ? "" : Math.ceil(remainingMs)}.`;
  const room = runIdLengthMax - head.length - "@0".length;
  if (room < 0) return runId;
  // Tabs and line breaks separate the fields of a `runId`, and half a surrogate pair cannot be encoded.
  const name = by
    .slice(0, order.guest === slotRegister ? room : Math.min(nameMax, room))
    .replace(/[\t\n]|\p{Surrogate}/gu, " ");
  return `${head}${name}@0`;
}
