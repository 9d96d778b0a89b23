/**
 * Translates the hypervisors' domains into the protocol's states: running, paused or off, with the guest's process.
 *
 * A guest that is shutting down or in an unknown state may still execute, so it counts as running. A sleeping or
 * crashed guest executes nothing until it is woken or destroyed. A crashed guest whose process libvirt keeps
 * (`on_crash=preserve`) counts as paused, because it still holds its memory and disk locks.
 */
import type { GuestObservation, ProcessIdentity } from "@berth/claims";
import { type ObservedDomain, whyUnknown } from "@berth/model";

/** Facts about one run of a guest, looked up once per run instead of at every poll. */
export interface GuestRun {
  readonly process?: ProcessIdentity;
  readonly startedAtMs: number;
  readonly agentUp?: boolean;
}

export function guestObservations(
  domains: readonly ObservedDomain[],
  runOf: (domain: ObservedDomain) => GuestRun,
): GuestObservation[] {
  const guests: GuestObservation[] = [];
  for (const domain of domains) {
    const { name: guest, uuid, autostart, cause } = domain;
    const state = guestState(domain);
    // A domain that is off, without a special cause and without autostart, is equivalent to an absent one.
    if (state === "off" && !autostart && cause === undefined) continue;
    const why =
      domain.state === "unknown" ? { unknownReason: whyUnknown(domain) } : cause === undefined ? {} : { cause };
    const ending = domain.state === "shutting-down" && { isShuttingDown: true as const };
    guests.push({ guest, uuid, state, autostart, ...why, ...ending, ...(state === "off" ? {} : runOf(domain)) });
  }
  return guests;
}

function guestState({ state, run }: Pick<ObservedDomain, "state" | "run">): GuestObservation["state"] {
  switch (state) {
    case "running":
    case "blocked":
    case "shutting-down":
    case "unknown":
      return "running";
    case "paused":
    case "pm-suspended":
      return "paused";
    case "crashed":
      return run === undefined ? "off" : "paused";
    case "shutoff":
      return "off";
  }
}
