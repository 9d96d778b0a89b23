/**
 * Converts claims between their stored or sent form and the values that the core works with
 * (docs/internals/formats.md).
 */

import type { ClaimValue, GuestId } from "../base/types.ts";
import { slotRegister } from "./orders.ts";
import type { StoredClaim, StoredRelease } from "./records.ts";
import { decodeRunId, encodeRunId, noRun, type Run, type RunId } from "./run-id.ts";

export interface RegisterValue extends Omit<ClaimValue, "runId">, RunId {}

/** The value of a register that was never written. */
export const emptyRegister: RegisterValue = { owner: null, inc: 0, epoch: 0, run: noRun };

/** A reply carries the registers of many guests, so a stop in them has only the beginning of a long name. */
const operatorMax = 40;

export function decodeRegister(guest: GuestId, { owner, inc, epoch, runId, next }: ClaimValue): RegisterValue {
  return { owner, inc, epoch, ...decodeRunId(guest, runId), ...(next !== undefined && { next }) };
}

export function encodeRegister(value: RegisterValue): ClaimValue {
  const { owner, inc, epoch, next } = value;
  const runId = encodeRunId(value, value.stop?.guest === slotRegister ? undefined : operatorMax);
  // MessagePack keeps the order of fields, and every release writes those of a resource claim in this one.
  if (value.heldBy !== undefined) return { owner, inc, runId, epoch };
  return { owner, inc, epoch, runId, ...(next !== undefined && { next }) };
}

/** Returns the part of a claim that hosts remember and advertise: the owner, its run, its pin and its guard. */
export function bareClaim({ owner, inc, epoch, run: { name, note, pin, guard }, next }: RegisterValue): RegisterValue {
  return { owner, inc, epoch, run: { ...noRun, name, note, pin, guard }, ...(next !== undefined && { next }) };
}

export interface OwnedClaim extends Omit<StoredClaim, "runId"> {
  readonly run: Run;
}

export function decodeOwned(guest: GuestId, { runId, ...rest }: StoredClaim): OwnedClaim {
  return { ...rest, run: decodeRunId(guest, runId).run };
}

export function encodeOwned({ inc, epoch, run, ...rest }: OwnedClaim): StoredClaim {
  return { inc, epoch, runId: encodeRunId({ run }), ...rest };
}

export interface ReleasedClaim extends Omit<StoredRelease, "word"> {
  /** What the release tells the next owner: the ticket of a completed migration, or a note. */
  readonly handover?: Run;
}

export function decodeReleased(guest: GuestId, { word, ...rest }: StoredRelease): ReleasedClaim {
  return word === undefined ? rest : { ...rest, handover: decodeRunId(guest, word).run };
}

export function encodeReleased({ inc, epoch, next, handover, ...rest }: ReleasedClaim): StoredRelease {
  const word = handover && { word: encodeRunId({ run: handover }) };
  return { inc, epoch, ...(next !== undefined && { next }), ...word, ...rest };
}
