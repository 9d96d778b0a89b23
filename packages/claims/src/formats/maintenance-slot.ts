/**
 * The fleet's maintenance slot (protocol, step 22). It is a stop order in a register that no guest can have, so every
 * release chooses it by ballot, stores it, spreads it and copies it to new voters. It never expires.
 */

import type { GuestId, HostId } from "../base/types.ts";
import type { shutdownRules } from "../rules/shutdown-rules.ts";
import type { StopOrder } from "./hold-messages.ts";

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

export function slotOrder({ host, run, step, dueAtMs, reason }: MaintenanceSlot, serial: number): StopOrder {
  const by = `v1 ${host} ${run} ${step} ${dueAtMs} ${reason.slice(0, reasonMax).replace(/[\p{Cc}\p{Surrogate}]/gu, " ")}`;
  return { guest: slotRegister, serial, by, ...(step === "free" && { remainingMs: 0 }) };
}

/** A slot that a later release has written in another format counts as taken. */
export function slotOf({ by, remainingMs }: StopOrder): MaintenanceSlot {
  const [, host = "unknown", run = 0, named, dueAtMs = 0, reason = by] =
    /^v1 (\S+) (\d+) (\w+) (\d+) (.*)$/s.exec(by) ?? [];
  const step = remainingMs === 0 ? "free" : (maintenanceSteps.find((each) => each === named) ?? "failed");
  return { host, run: Number(run), step, dueAtMs: Number(dueAtMs), reason };
}

export function mayWriteSlot(rules: typeof shutdownRules, order: StopOrder, found: StopOrder | undefined): boolean {
  const [wanted, current] = [slotOf(order), found && slotOf(found)];
  const isFree = current === undefined || current.step === "free";
  const isSameRun = !isFree && current.host === wanted.host && current.run === wanted.run;
  return rules.mayWriteSlot(isSameRun, isFree && wanted.step === "draining");
}
