import type { HoldSubject, profiles } from "@berth/claims";

/**
 * What goes wrong, as data. A plan is a list of these; taking one out leaves a plan, which is how a failing run is
 * shrunk to the few faults that matter. Hosts are numbers here (0 is `h1`), guests too (0 is `web1`); times are ms of
 * true time from the beginning. A fault with `forMs` ends by itself.
 */
interface Lasting {
  readonly forMs: number;
}

interface OnHost {
  readonly host: number;
}

interface OnHostLasting extends OnHost, Lasting {}

interface GuestOnHost extends OnHost {
  readonly guest: number;
}

/** What each kind of fault carries. */
export interface FaultShapes {
  /** The hosts of `side` hear only each other. */
  readonly partition: Lasting & { readonly side: readonly number[] };
  /** One direction between two hosts. */
  readonly "one-way": Lasting & { readonly from: number; readonly to: number };
  /** A host that can send and not hear. */
  readonly deaf: OnHostLasting;
  /** A host that can hear and not send. */
  readonly mute: OnHostLasting;
  readonly outage: Lasting;
  /** These hosts and the guests' storage no longer reach each other. */
  readonly "storage-cut": Lasting & { readonly hosts: readonly number[] };
  readonly weather: Lasting & {
    readonly loss: number;
    readonly duplicate: number;
    readonly late: number;
    readonly lateMs: number;
  };
  /** Everything a host sends or hears takes this much longer: answers are held until they hurt. */
  readonly delay: OnHostLasting & { readonly outMs: number; readonly inMs: number };
  readonly "agent-crash": OnHostLasting;
  /** SIGSTOP and, later, SIGCONT. */
  readonly "agent-stop": OnHostLasting;
  /** The agent's main thread is blocked; its lease thread runs on. */
  readonly "agent-stall": OnHostLasting;
  /** The host's TCP connections deliver nothing, as in an MTU black hole; datagrams pass. */
  readonly "streams-lost": OnHostLasting;
  readonly "deadman-stop": OnHostLasting;
  /** The agent and its voter restart at once; a voter answers again after its quarantine. */
  readonly "agent-restart": OnHost;
  /** The host's disk is replaced by an empty one while the agent is down. */
  readonly "wipe-disk": OnHostLasting;
  readonly "slow-disk": OnHostLasting & { readonly slowMs: number };
  /** Power off; back and booted after `forMs` (a slow boot is a long one). */
  readonly "power-loss": OnHostLasting;
  /** All hosts at once; host n is back after `forMs` + n x `staggerMs`. */
  readonly "fleet-power-cut": Lasting & { readonly staggerMs: number };
  /** The host sleeps: boot time goes on, monotonic time stands still. */
  readonly freeze: OnHostLasting;
  readonly "libvirtd-restart": OnHostLasting;
  readonly "slow-hypervisor": OnHostLasting & { readonly factor: number };
  readonly hang: OnHostLasting & { readonly operation: "start" | "suspend" | "resume" | "destroy" };
  /** The guest's process there, if any, cannot be killed any more. Needs a watchdog device to be within the assumptions. */
  readonly unkillable: GuestOnHost;
  /** An operator with virsh. */
  readonly "hand-start": GuestOnHost;
  readonly "hand-resume": GuestOnHost;
  readonly "hand-suspend": GuestOnHost;
  /** `virsh managedsave`: its memory goes to a file on this host, and the guest is off. */
  readonly "hand-save": GuestOnHost;
  /** This host's copy of the policy cannot be read. An agent that starts meanwhile knows of no guest. */
  readonly "broken-policy": OnHostLasting;
  /** Policy names the guest no more, or again. */
  readonly promise: { readonly guest: number; readonly promised: boolean };
  /** Policy has another name for a guest: `to` has its UUID and its disk. */
  readonly rename: { readonly guest: number; readonly to: number };
  /** Policy changes how the guest is protected. */
  readonly mode: { readonly guest: number; readonly mode: "quorum" | "gossip" };
  readonly policy: { readonly guest: number; readonly wanted: "running" | "down" };
  /** The hosts whose class matches the guest from now on. */
  readonly class: { readonly guest: number; readonly hosts: readonly number[] };
  readonly "add-host": OnHost;
  readonly "replace-voter": { readonly out: number; readonly by: number };
  readonly "change-profile": { readonly profile: keyof typeof profiles };
  readonly drain: OnHost;
  readonly undrain: OnHost;
  readonly release: { readonly guest: number; readonly to: number };
  /** An operator moves a guest live, or calls that off. */
  readonly move: { readonly guest: number; readonly to: number };
  readonly stay: { readonly guest: number };
  /** An operator on this host orders a hold; one for no time ends it. */
  readonly hold: OnHostLasting & { readonly subject: HoldSubject };
  /** An operator on this host stops a guest, without an end unless `endsMs` is given; 0 starts it. */
  readonly stop: { readonly host: number; readonly guest: number; readonly endsMs?: number };
  /** The host is shut down in order, as one that is held, and is back after `forMs`. */
  readonly reboot: OnHostLasting;
  /** SIGTERM: the agent takes a long lease of `graceMs` and exits, and the next one starts `forMs` later. */
  readonly "planned-restart": OnHostLasting & { readonly graceMs: number };
  /** Wherever it runs, the guest ends by itself, again and again for this long. */
  readonly "guest-crash": Lasting & { readonly guest: number };
  /** An operator takes an external snapshot where the guest runs. */
  readonly snapshot: { readonly guest: number };
  /** An operator moves the disk of the running guest with `blockcopy`. */
  readonly "disk-move": { readonly guest: number; readonly to: "shared" | "local" };
  /** The running guest writes a UEFI variable or to its TPM. */
  readonly "firmware-write": { readonly guest: number };
  /** This host has a copy of the guest's disk at the same path. At a shared path, it hides the share. */
  readonly "stale-copy": GuestOnHost & Lasting;
  /** This host lacks something that the guest needs, such as a bridge. */
  readonly lacks: GuestOnHost & Lasting;
  /** The link between the guest's two replicas is down. */
  readonly "link-cut": Lasting & { readonly guest: number };
  /** The disk below this host's replica fails. With `keepsMetadata` it returns with old data that looks good. */
  readonly "replica-fails": GuestOnHost & Lasting & { readonly keepsMetadata?: boolean };
  /** An operator lets the guest start on this host's replica, current or not. */
  readonly "accept-data": GuestOnHost;
  /** An operator says that a host is off. */
  readonly "confirm-dead": OnHost;
  /** An operator founds a new voter set from this host when no majority is left. */
  readonly "reset-quorum": OnHost & { readonly voters: readonly number[]; readonly dead: readonly number[] };
  /** A host burns down: its power goes and never comes back. */
  readonly "host-lost": OnHost;
  /**
   * This machine comes up with a copy of the other one's disk and name: a second machine with one identity. It is switched off for
   * good after `forMs`, when that is given.
   */
  readonly clone: OnHost & {
    readonly of: number;
    /** Its disk is empty: only the name is the same. */
    readonly blank?: boolean;
    readonly forMs?: number;
  };
  /** From here on outside the assumptions: run apart, and measured. A disk that says synced and is not. */
  readonly "lost-fsync": OnHost;
  readonly drift: OnHost & { readonly rate: number };
  readonly "both-stopped": OnHostLasting;
  /** An outer hypervisor pauses the host and its clocks. */
  readonly "blind-freeze": OnHostLasting;
}

/** Names of the kinds of faults. */
export type FaultKind = keyof FaultShapes;

/** A fault without its time. */
export type FaultBody = { readonly [K in FaultKind]: { readonly kind: K } & FaultShapes[K] }[FaultKind];

/** A fault and the true time at which it happens, in ms. */
export type Fault = { readonly atMs: number } & FaultBody;

/** A fault that lasts so long, in ms, is not over when the fleet is asked whether it is whole. */
export const forEverMs = 1e9;

/** When the last fault of a plan is over, in ms. */
export function endOf(plan: readonly Fault[], hosts: number): number {
  let end = 0;
  for (const fault of plan) {
    const forMs = "forMs" in fault ? (fault.forMs ?? 0) : 0;
    const lasts = forMs < forEverMs ? forMs : 0;
    const stagger = fault.kind === "fleet-power-cut" ? fault.staggerMs * hosts : 0;
    end = Math.max(end, fault.atMs + lasts + stagger);
  }
  // A voter that restarts counts a hold on from where it last wrote it down, which for a short one is its beginning.
  return end + Math.max(0, ...plan.map(longLeaseMs));
}

/** The longest that an agent waits for its long lease before a planned restart. */
export const stopWaitMs = 8_000;

function longLeaseMs(fault: Fault): number {
  if (fault.kind === "planned-restart") return stopWaitMs + 2 * fault.graceMs;
  return fault.kind === "hold" ? fault.forMs : 0;
}
