/**
 * Converts a guest's advert between its sent form and its typed fields (docs/internals/formats.md). Gossip stores and
 * relays the sent form, because that is what its origin has signed.
 */

import type { GuestAdvert } from "./messages.ts";
import { decodeRunId, encodeRunId, type RunId } from "./run-id.ts";

export interface GuestReport extends Omit<GuestAdvert, "runId">, RunId {}

/** The longest name of an operator. It leaves space for the boot stage. */
const operatorMax = 256;

export function decodeGuestAdvert({ runId, ...rest }: GuestAdvert): GuestReport {
  return { ...rest, ...decodeRunId(rest.guest, runId) };
}

export function encodeGuestAdvert(report: GuestReport): GuestAdvert {
  const { kind, guest, uuid, promised, mode, owner, inc, epoch, startedAtMs, state, classMatch, next } = report;
  const runId = encodeRunId(report, operatorMax);
  const advert = { kind, guest, uuid, promised, mode, owner, inc, epoch, runId, startedAtMs, state, classMatch };
  return next === undefined ? advert : { ...advert, next };
}
