import type { DetailsItem } from "@berth/agent/operations/fleet-details";
import type { GuestDescription } from "@berth/agent/status/views/describe";
import { detailRows } from "@berth/agent/status/views/details-text";
import { guestStateText } from "./guest-state.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Chooses the fields of `berth describe` for a guest. Only the wide form has the claim and other internals. */
export function guestSummary(guest: GuestDescription, details: DetailsItem | undefined, isWide: boolean): Fields {
  const { name, id, addresses, copies, stopped, promised, last_pass: pass, events } = guest;
  const states = copies.map((copy) => ({ ...copy, stopped, promised: promised?.state ?? null }));
  const lead = {
    name,
    state: guestStateText(name, states),
    addresses,
    ...Object.fromEntries(details === undefined ? [] : detailRows(details)),
  };
  if (isWide) return { ...lead, ...guest };
  const problems = [
    ...copies.flatMap(({ dead_uplink }) => dead_uplink ?? []),
    ...(pass?.outcome === "failed" || pass?.outcome === "denied" ? [pass.reason] : []),
    ...(pass?.warnings ?? []),
  ];
  const pending = [...(pass?.pending ?? []), ...(guest.pending_elsewhere ?? [])];
  return {
    ...lead,
    id,
    uuid: copies.find(({ uuid }) => uuid !== "")?.uuid,
    promised: promised && `${promised.state} on hosts of class ${promised.class}, at ${promised.place}`,
    ...(promised?.comment !== undefined && { comment: promised.comment }),
    ...(guest.replication && { replication: guest.replication }),
    ...(problems.length > 0 && { problems }),
    ...(pending.length > 0 && { pending: pending.map(({ what, why }) => `${what}: ${why}`) }),
    events,
  };
}
