/**
 * Converts the subjects of hold orders and the maintenance slot between text and values (docs/internals/formats.md).
 */

import type { GuestId, HostId } from "../base/types.ts";
import type { HoldSubject, StopOrder } from "./hold-messages.ts";

/**
 * What a hold order is about. Only `fleet`, `host` and `guest` hold anything. The others are announcements, which
 * spread and expire like holds: that an agent restarts, that a voter leaves with its host and may not return, that the
 * fleet shuts down, and that its hosts then power off.
 */
export type OrderSubject =
  | { readonly kind: "fleet" | "fleet-shutdown" | "fleet-power-off" }
  | { readonly kind: "host" | "guest" | "restart" | "power-off" | "unknown"; readonly name: string };

/**
 * The text before and after the name, in the order of matching. Every announcement ends like that of a restart, so
 * 0.2.0+e1c7737 hides it, and no host can have its name, so 0.2.0+500fbbe only relays it.
 */
const subjectForms: Readonly<Record<OrderSubject["kind"], readonly [before: string, after?: string]>> = {
  fleet: ["fleet"],
  "fleet-shutdown": ["host/* shutdown v1 (restart)"],
  "fleet-power-off": ["host/* power-off v1 (restart)"],
  "power-off": ["host/", " powers off (restart)"],
  restart: ["host/", " (restart)"],
  host: ["host/", ""],
  guest: ["guest/", ""],
  unknown: ["", ""],
};

export function decodeSubject(text: HoldSubject): OrderSubject {
  for (const [kind, [before, after]] of Object.entries(subjectForms)) {
    if (after === undefined && text === before) return { kind } as OrderSubject;
    if (after !== undefined && text.startsWith(before) && text.endsWith(after))
      return { kind, name: text.slice(before.length, text.length - after.length) } as OrderSubject;
  }
  return { kind: "unknown", name: text };
}

export function encodeSubject(subject: OrderSubject): HoldSubject {
  const [before, after] = subjectForms[subject.kind];
  return ("name" in subject ? `${before}${subject.name}${after}` : before) as HoldSubject;
}

export function isAnnouncement({ kind }: OrderSubject): boolean {
  return kind !== "fleet" && kind !== "host" && kind !== "guest";
}

/**
 * The fleet's maintenance slot (protocol, step 22). It is a stop order in a register that no guest can have, so every
 * release chooses it by ballot, stores it, spreads it and copies it to new voters. It never expires.
 */
export const slotRegister: GuestId = "maintenance/";
/** A run takes the slot as `draining`. */
export const maintenanceSteps = ["draining", "running", "rebooting", "checking", "failed", "free"] as const;
const reasonMax = 250;

/** Part of the agent's snapshot, so the field names are fixed. */
export interface MaintenanceSlot {
  readonly host: HostId;
  /** Distinguishes the runs on one host. */
  readonly run: number;
  readonly step: (typeof maintenanceSteps)[number];
  /** When the step should be over, by the holder's wall clock. It only raises a finding. */
  readonly dueAtMs: number;
  readonly reason: string;
}

export function encodeSlot({ host, run, step, dueAtMs, reason }: MaintenanceSlot, serial: number): StopOrder {
  const by = `v1 ${host} ${run} ${step} ${dueAtMs} ${reason.slice(0, reasonMax).replace(/[\p{Cc}\p{Surrogate}]/gu, " ")}`;
  return { guest: slotRegister, serial, by, ...(step === "free" && { remainingMs: 0 }) };
}

/** A slot that a later release has written in another format counts as taken. */
export function decodeSlot({ by, remainingMs }: StopOrder): MaintenanceSlot {
  const [, host = "unknown", run = 0, named, dueAtMs = 0, reason = by] =
    /^v1 (\S+) (\d+) (\w+) (\d+) (.*)$/s.exec(by) ?? [];
  const step = remainingMs === 0 ? "free" : (maintenanceSteps.find((each) => each === named) ?? "failed");
  return { host, run: Number(run), step, dueAtMs: Number(dueAtMs), reason };
}
