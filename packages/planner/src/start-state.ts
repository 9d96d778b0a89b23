import type { ObservedDomain } from "@berth/model";

/** A domain's state as far as it affects planning. libvirt's `blocked`, for example, counts as running. */
export type PowerState = "absent" | "off" | "running" | "paused" | "crashed" | "asleep" | "shutting-down" | "unknown";

export interface StartState {
  readonly power: PowerState;
  readonly transient: boolean;
  /** The next start restores saved memory instead of booting. */
  readonly managedSave: boolean;
  readonly autostart: boolean;
}

export function startState(domain: ObservedDomain | undefined): StartState {
  if (domain === undefined) return { power: "absent", transient: false, managedSave: false, autostart: false };
  return {
    power: powerOf(domain),
    transient: !domain.persistent && domain.state !== "unknown",
    managedSave: domain.managedSave,
    autostart: domain.autostart,
  };
}

function powerOf(domain: ObservedDomain): PowerState {
  switch (domain.state) {
    case "running":
    case "blocked":
      return "running";
    case "paused":
      return domain.cause === "halted" ? "crashed" : "paused";
    case "shutting-down":
      return "shutting-down";
    case "shutoff":
      return "off";
    case "crashed":
      return "crashed";
    case "pm-suspended":
      return "asleep";
    case "unknown":
      return "unknown";
  }
}

export function describeStart(start: StartState): string {
  const saved = start.managedSave && start.power === "off" ? "off with its memory saved" : start.power;
  const label = saved === "shutting-down" ? "shutting down" : saved;
  return start.transient ? `${label} (transient)` : label;
}
