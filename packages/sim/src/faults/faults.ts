import type { HoldSubject, profiles } from "@berth/claims";
import type { JobCommand } from "../jobs/commands.ts";

/**
 * Faults as data. A fault plan is a list of them, and stays valid when one is removed, which is how a failing run is
 * shrunk to the faults that matter. Hosts and guests are indexes (0 is `h1` or `web1`), and times are milliseconds of
 * true time from the start. A fault with `forMs` ends after that duration.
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

interface Command {
  /** Bypasses the agent's validation, to test the protocol's own handling of the command. @default false */
  readonly isUnchecked?: boolean;
}

interface Forced {
  /** The change is made even if it restarts the guests of a standby. @default false */
  readonly isForced?: boolean;
}

export interface FaultShapes {
  /** The hosts in `side` reach only each other. */
  readonly partition: Lasting & { readonly side: readonly number[] };
  readonly "one-way": Lasting & { readonly from: number; readonly to: number };
  /** The host can send but not receive. */
  readonly deaf: OnHostLasting;
  /** The host can receive but not send. */
  readonly mute: OnHostLasting;
  readonly outage: Lasting;
  /** These hosts lose access to the guests' storage, or only their probes do. */
  readonly "storage-cut": Lasting & { readonly hosts: readonly number[]; readonly probesOnly?: true };
  /** Removes the dead-man's block of the storage, which cannot be added again while the fault lasts. */
  readonly "network-reload": Lasting & { readonly host: number };
  readonly weather: Lasting & {
    readonly loss: number;
    readonly duplicate: number;
    readonly late: number;
    readonly lateMs: number;
  };
  /** Delays everything that a host sends by `outMs` and everything that it receives by `inMs`. */
  readonly delay: OnHostLasting & { readonly outMs: number; readonly inMs: number };
  readonly "agent-crash": OnHostLasting;
  /** The agent gets SIGSTOP and, later, SIGCONT. */
  readonly "agent-stop": OnHostLasting;
  /** The agent's main thread is blocked, while its lease thread keeps running. */
  readonly "agent-stall": OnHostLasting;
  /** The host's TCP connections deliver nothing, as in an MTU black hole. Datagrams get through. */
  readonly "streams-lost": OnHostLasting;
  /** A firewall on the host drops one protocol, from and to every other host or only `peer`. */
  readonly blocked: OnHostLasting & {
    readonly protocol: "tcp" | "udp";
    readonly direction: "in" | "out" | "both";
    readonly peer?: number;
  };
  /** An operator on the host `on` confirms as dead a host that keeps its lease over UDP. */
  readonly "mistaken-confirm-dead": OnHost & { readonly on: number };
  readonly "deadman-stop": OnHostLasting;
  /** The agent restarts immediately. If it is a voter, it responds again after its quarantine. */
  readonly "agent-restart": OnHost;
  /** The host's disk is replaced by an empty one while the agent is down. A reinstalled host is off, and gets a new key. */
  readonly "wipe-disk": OnHostLasting & { readonly isReinstalled?: true };
  readonly "slow-disk": OnHostLasting & { readonly slowMs: number };
  /** The voter serves one PREPARE, ACCEPT or FENCE every `requestMs`, and none during the first `stallMs`. */
  readonly "slow-requests": OnHostLasting & { readonly requestMs: number; readonly stallMs?: number };
  /** The host loses power and has booted again after `forMs`. */
  readonly "power-loss": OnHostLasting;
  /** All hosts lose power together. Host n is back after `forMs` + n x `staggerMs`. */
  readonly "fleet-power-cut": Lasting & { readonly staggerMs: number };
  /** The host is suspended: its boot-time clock advances, and its monotonic clock does not. */
  readonly freeze: OnHostLasting;
  readonly "libvirtd-restart": OnHostLasting;
  readonly "slow-hypervisor": OnHostLasting & { readonly factor: number };
  readonly hang: OnHostLasting & { readonly operation: "start" | "suspend" | "resume" | "destroy" };
  /** The guest's process can no longer be killed. The protocol's assumptions allow this only with a watchdog device. */
  readonly unkillable: GuestOnHost;
  /** An operator runs `virsh start`. The next two kinds are `virsh resume` and `virsh suspend`. */
  readonly "hand-start": GuestOnHost;
  readonly "hand-resume": GuestOnHost;
  readonly "hand-suspend": GuestOnHost;
  /** `virsh managedsave`: the guest's memory is saved to a file on this host, and the guest is off. */
  readonly "hand-save": GuestOnHost;
  /** This host's copy of the policy cannot be read. An agent that starts meanwhile knows of no guest. */
  readonly "broken-policy": OnHostLasting;
  /** The guest is removed from policy, or added again. */
  readonly promise: { readonly guest: number; readonly promised: boolean };
  /** The guest is deleted. Its name goes to a new guest, or to a copy that an operator starts on `restoredOn`. */
  readonly "reuse-name": Lasting & { readonly guest: number; readonly restoredOn?: number };
  /** The names of the fleet's succession go to these of its guests. With `deletes`, one that gets none is deleted. */
  readonly "assign-names": Lasting & {
    readonly guests: readonly [number | null, number | null];
    readonly deletes: boolean;
  };
  /** The guest is renamed in policy: the guest `to` has the same UUID and disk. */
  readonly rename: { readonly guest: number; readonly to: number };
  /** Policy changes the guest's protection mode. */
  readonly mode: { readonly guest: number; readonly mode: "quorum" | "gossip" };
  readonly policy: { readonly guest: number; readonly wanted: "running" | "down" };
  /** Changes the set of hosts that match the guest's class. */
  readonly class: { readonly guest: number; readonly hosts: readonly number[] };
  readonly "add-host": OnHost;
  readonly "replace-voter": Command & Forced & { readonly out: number; readonly by: number };
  readonly "change-profile": Forced & { readonly profile: keyof typeof profiles };
  readonly drain: OnHost;
  readonly undrain: OnHost;
  readonly release: { readonly guest: number; readonly to: number };
  /** An operator requests a live migration. `stay` cancels it. */
  readonly move: { readonly guest: number; readonly to: number };
  readonly stay: { readonly guest: number };
  /** An operator on this host orders a hold. A duration of 0 ends the hold. */
  readonly hold: Command & OnHostLasting & { readonly subject: HoldSubject };
  /** An operator stops a guest, indefinitely unless `endsMs` is given. An `endsMs` of 0 starts the guest. */
  readonly stop: { readonly host: number; readonly guest: number; readonly endsMs?: number };
  /** An operator on `on` takes the live `host` for dead, and runs `confirm-dead` or, with a guest, `takeover`. */
  readonly "mistaken-fence": OnHost & { readonly on: number; readonly guest?: number };
  readonly cordon: OnHost;
  readonly uncordon: OnHost;
  /** An operator's script stops, starts or briefly holds every idle guest. */
  readonly bulk: OnHost & { readonly command: "stop" | "start" | "hold" };
  /** The host shuts down cleanly, as under a hold, and is back after `forMs`. */
  readonly reboot: OnHostLasting;
  /**
   * SIGTERM: the agent takes a long lease of `graceMs` and exits, and the next agent starts `forMs` later. Meanwhile
   * its unit is stopped, or with `fails` it restarts an agent that cannot start.
   */
  readonly "planned-restart": OnHostLasting & { readonly graceMs: number; readonly fails?: boolean };
  /** `systemctl poweroff`: the host leaves as its unit does, and has booted again `forMs` after the command. */
  readonly "power-off": OnHostLasting;
  /** `berth fleet shutdown`. After `forMs` the hosts that have powered off boot, or else an operator cancels it. */
  readonly "fleet-shutdown": OnHostLasting & { readonly powersOff: boolean; readonly withinMs?: number };
  /** A maintenance run waits for the slot, and keeps it for `forMs`. */
  readonly maintain: OnHostLasting;
  /** The guest crashes repeatedly for this long, on whichever host it runs. */
  readonly "guest-crash": Lasting & { readonly guest: number };
  /** An operator takes an external snapshot on the host that runs the guest. By default it is beside its base. */
  readonly snapshot: { readonly guest: number; readonly on?: "shared" | "local" };
  /** An operator changes the definition of the running guest, but none of its data. */
  readonly "definition-edit": { readonly guest: number };
  /** While the guest is off, an operator moves its disk or restores its firmware state on the host that last ran it. */
  readonly "offline-change": { readonly guest: number; readonly what: "disk" | "firmware" };
  /** While the guest is off, an operator copies its disk back over itself, which takes `forMs`. */
  readonly "half-copy": Lasting & { readonly guest: number };
  /** Each write of a state record takes `slowMs` longer. The protocol's own writes are not affected. */
  readonly "slow-records": Lasting & { readonly hosts: readonly number[]; readonly slowMs: number };
  readonly "failing-records": Lasting & { readonly hosts: readonly number[] };
  /** An operator moves the disk of the running guest with `blockcopy`. */
  readonly "disk-move": { readonly guest: number; readonly to: "shared" | "local" };
  /** The running guest writes a UEFI variable or to its TPM. */
  readonly "firmware-write": { readonly guest: number };
  /** This host has a copy of the guest's disk at the same path. At a shared path, the copy hides the share. */
  readonly "stale-copy": GuestOnHost & Lasting;
  /** This host lacks something that the guest needs, such as a bridge. */
  readonly lacks: GuestOnHost & Lasting;
  /** The link between the guest's two replicas is down. */
  readonly "link-cut": Lasting & { readonly guest: number };
  /** The disk below this host's replica fails. With `keepsMetadata` it returns with stale data that appears current. */
  readonly "replica-fails": GuestOnHost & Lasting & { readonly keepsMetadata?: boolean };
  /** An operator lets the guest start on this host's replica, current or not. */
  readonly "accept-data": GuestOnHost;
  /**
   * An operator gives a guest command on this host. Each step of its job takes about `forMs`. Without `guest`, it
   * concerns a guest that no host owns.
   */
  readonly job: OnHostLasting & { readonly command: JobCommand; readonly guest?: number };
  /** The tools of jobs are blocked in the kernel, so that they survive a kill. */
  readonly "stuck-tools": OnHostLasting;
  /** The file of one of the host's jobs is unreadable when its agent next starts. */
  readonly "damaged-job": OnHost;
  /** An operator confirms that a host is powered off. */
  readonly "confirm-dead": OnHost;
  /** An operator on this host creates a new voter set after quorum is permanently lost. */
  readonly "reset-quorum": OnHost & { readonly voters: readonly number[]; readonly dead: readonly number[] };
  /** A host loses power permanently. */
  readonly "host-lost": OnHost;
  /** Boots with a copy of the disk and name of the host `of`. After `forMs`, if given, it is off for good. */
  readonly clone: OnHost & {
    readonly of: number;
    /** The clone has an empty disk and shares only the name. */
    readonly blank?: boolean;
    readonly forMs?: number;
  };
  /** The disk lies about syncs. This and all following faults violate the protocol's assumptions and run separately. */
  readonly "lost-fsync": OnHost;
  readonly drift: OnHost & { readonly rate: number };
  readonly "both-stopped": OnHostLasting;
  /** An outer hypervisor pauses the host and its clocks. */
  readonly "blind-freeze": OnHostLasting;
}

export type FaultKind = keyof FaultShapes;

export type FaultBody = { readonly [K in FaultKind]: { readonly kind: K } & FaultShapes[K] }[FaultKind];

export type Fault = { readonly atMs: number } & FaultBody;

/** Duration of a permanent fault, which is still in effect when liveness is checked. */
export const forEverMs = 1e9;

/** A `bulk` fault gives `size` commands at a time, so that fewer holds than the limit are in force at once. */
export const bulk = { size: 20, everyMs: 500, holdMs: 900, guestsMax: 260 };
export const bulkMs = (bulk.guestsMax / bulk.size) * bulk.everyMs + bulk.holdMs;

export function endOf(plan: readonly Fault[], hosts: number): number {
  let end = 0;
  for (const fault of plan) {
    const forMs = durationOf(fault);
    const lasts = forMs < forEverMs ? forMs : 0;
    const stagger = fault.kind === "fleet-power-cut" ? fault.staggerMs * hosts : 0;
    end = Math.max(end, fault.atMs + lasts + stagger);
  }
  // A restarted voter counts a hold from the point that it last persisted, which for a short hold is its beginning.
  return end + Math.max(0, ...plan.map(longLeaseMs));
}

function durationOf(fault: Fault): number {
  if (fault.kind === "stop") return fault.endsMs ?? 0;
  if (fault.kind === "bulk") return bulkMs;
  return "forMs" in fault ? (fault.forMs ?? 0) : 0;
}

/** Maximum time that an agent waits for its long lease before a planned restart. */
export const stopWaitMs = 8_000;

/** The long lease that a voter arranges for the other hosts when it powers off with the quorum. */
export const powerOffGraceMs = 180_000;

function longLeaseMs(fault: Fault): number {
  if (fault.kind === "power-off" || fault.kind === "fleet-shutdown") return 2 * powerOffGraceMs;
  if (fault.kind === "planned-restart") return stopWaitMs + 2 * fault.graceMs;
  return fault.kind === "hold" ? fault.forMs : 0;
}
