/** Names of domain states, reasons and lifecycle events, from libvirt's `libvirt-domain.h`. */

/** `virDomainState` by number. */
export const domainStates = [
  "no-state",
  "running",
  "blocked",
  "paused",
  "shutting-down",
  "shutoff",
  "crashed",
  "pm-suspended",
] as const;

/** State of a domain. A state from a newer libvirt is reported as `no-state`. */
export type DomainState = (typeof domainStates)[number];

/** A domain's state and the reason for it. A reason from a newer libvirt is reported as `unknown`. */
export interface DomainStateReason {
  readonly state: DomainState;
  readonly reason: string;
}

const reasons: Readonly<Record<DomainState, readonly string[]>> = {
  "no-state": ["unknown"],
  running: [
    "unknown",
    "booted",
    "migrated",
    "restored",
    "from-snapshot",
    "unpaused",
    "migration-cancelled",
    "save-cancelled",
    "wakeup",
    "crashed",
    "postcopy",
    "postcopy-failed",
  ],
  blocked: ["unknown"],
  paused: [
    "unknown",
    "user",
    "migration",
    "save",
    "dump",
    "io-error",
    "watchdog",
    "from-snapshot",
    "shutting-down",
    "snapshot",
    "crashed",
    "starting-up",
    "postcopy",
    "postcopy-failed",
    "api-error",
  ],
  "shutting-down": ["unknown", "user"],
  shutoff: ["unknown", "shutdown", "destroyed", "crashed", "migrated", "saved", "failed", "from-snapshot", "daemon"],
  crashed: ["unknown", "panicked"],
  "pm-suspended": ["unknown"],
};

export function domainStateReason(state: number, reason: number): DomainStateReason {
  const name = domainStates[state] ?? "no-state";
  return { state: name, reason: reasons[name][reason] ?? "unknown" };
}

export function domainStateNumbers({ state, reason }: DomainStateReason): { state: number; reason: number } {
  return { state: domainStates.indexOf(state), reason: Math.max(0, reasons[state].indexOf(reason)) };
}

/** Names of `virDomainEventType` in numeric order, each with the names of its detail codes. */
const lifecycleEvents = {
  defined: ["added", "updated", "renamed", "from-snapshot"],
  undefined: ["removed", "renamed"],
  started: ["booted", "migrated", "restored", "from-snapshot", "wakeup"],
  suspended: [
    "paused",
    "migrated",
    "io-error",
    "watchdog",
    "restored",
    "from-snapshot",
    "api-error",
    "postcopy",
    "postcopy-failed",
  ],
  resumed: ["unpaused", "migrated", "from-snapshot", "postcopy", "postcopy-failed"],
  stopped: ["shutdown", "destroyed", "crashed", "migrated", "saved", "failed", "from-snapshot"],
  shutdown: ["finished", "guest", "host"],
  "pm-suspended": ["memory", "disk"],
  crashed: ["panicked", "crashloaded"],
} as const satisfies Readonly<Record<string, readonly string[]>>;

/** Type of a domain lifecycle event. An event from a newer libvirt is reported as `unknown`. */
export type LifecycleEventName = keyof typeof lifecycleEvents | "unknown";

const lifecycleEventNames = Object.keys(lifecycleEvents) as (keyof typeof lifecycleEvents)[];

export function lifecycleNames(event: number, detail: number): { event: LifecycleEventName; detail: string } {
  const name = lifecycleEventNames[event];
  if (name === undefined) return { event: "unknown", detail: "unknown" };
  const details: readonly string[] = lifecycleEvents[name];
  return { event: name, detail: details[detail] ?? "unknown" };
}
