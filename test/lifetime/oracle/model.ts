/** What an operator may expect of a fleet after its commands and failures so far. */
import type { Image } from "./disks.ts";
import type { Firmware } from "./firmware.ts";

export const guestNames = ["ant", "bee", "cow"];
export const hostNames = ["h1", "h2", "h3"];
export const poolNames = ["fast", "slow"];

export interface Layout {
  /** `production` follows the checklist, with watchdog devices. */
  readonly settings: "defaults" | "production";
  readonly third: "hypervisor" | "witness";
  /** Where the pools are. DRBD implies the default settings, a witness as the third host, and no share. */
  readonly storage: (typeof storages)[number];
}

export const storages = ["share", "ceph", "drbd"] as const;

export interface Disk {
  /** The numbers of its acknowledged writes. No number is used twice, so they also identify the disk. */
  writes: ReadonlySet<number>;
  /** Its images, with the top one first and without the template. */
  files: readonly string[];
  /** The guest was given an existing image, and has not run with it yet. */
  isBorrowed?: boolean;
  /** The image that it has left by `virsh blockcopy`, and that policy still names. */
  copiedFrom?: string | undefined;
  /** A copy that an operator has made of an image to which the guest went on writing. */
  earlyCopy?: { readonly of: string; readonly path: string } | undefined;
}

/** What policy states of a guest, and so what a rollback restores. */
export interface Terms {
  readonly hostClass: string;
  readonly isDown: boolean;
  readonly cpus: number;
  readonly disks: ReadonlyMap<string, Disk>;
  readonly devices: readonly ("cdrom" | "bridge")[];
  /** The promise names no file for vda, so Berth builds that disk from the template whenever it is missing. */
  readonly buildsDisk?: boolean;
}

/** The object is the guest's identity. A later guest of the same name is another object. */
export interface Guest {
  name: string;
  /** Every name that it has had. */
  readonly names: Set<string>;
  /** The id that Berth has shown for it. */
  id?: string;
  /** It was deleted, and some host may lack its record. */
  isForgotten?: boolean;
  terms: Terms;
  readonly snapshots: Map<string, ReadonlyMap<Disk, ReadonlySet<number>>>;
  /** The writes in its UEFI variables and its TPM, if it has those. */
  firmware?: Firmware | undefined;
  /** What its last restore has taken from it, for as long as every host has its state directory. */
  beforeRestore?: FormerState | undefined;
  /** The host on which it last ran. */
  host?: string;
  isRunning: boolean;
  isUnpromised?: boolean;
  /** Berth builds its definition at its first start, so jobs are refused until then. */
  isBuilt?: boolean;
  /** The host on which an operator has taken it over, which a cordon does not prevent. */
  takenOverBy?: string;
  isStopped?: boolean;
  isPinned?: boolean;
  /** Its image was away while it ran. The kernel shows such a file of a share as deleted even after its return. */
  hasMissedImage?: boolean;
  /** It has not run since the fleet was rebuilt, so it may wait for `accept-data`. */
  isUnproven?: boolean;
  /** Every host has lost the record of a deleted guest of its name, so it may wait for `accept-data`. */
  followsLostRecord?: boolean;
  /** Its last host has been wiped, so jobs are refused until it has run again. */
  hasLostHome?: boolean;
  /** The host that took a snapshot before the first run, with the warning that the guest must first start there. */
  snapshotHost?: string;
  /** A snapshot or `virsh domrename` has left a definition that policy may have to correct. */
  hasDrifted?: boolean;
  /** A command or a documented rule allows its present run to end, or to migrate. */
  mayRestart?: boolean;
  mayMove?: boolean;
}

export interface FormerState extends Pick<Guest, "snapshots" | "firmware"> {
  /** The promise as the restore has left it. */
  readonly terms: Terms;
  /** By target: the spare disk that the guest has left, and its writes at that time. */
  readonly disks: ReadonlyMap<string, Pick<Disk, "writes"> & { readonly spare: Disk }>;
}

export interface Backup {
  readonly name: string;
  readonly folder: string;
  readonly guest: Guest;
  /** The guest's name, host, promise and state at the time of the backup. */
  readonly guestName: string;
  readonly host: string;
  readonly terms: Terms;
  readonly disks: ReadonlyMap<string, Disk>;
  readonly firmware: Firmware | undefined;
  readonly isStopped: boolean;
  createdMs: number;
  /** It is older than the retention period. */
  isAged?: boolean;
}

export interface Policy {
  readonly number: number;
  readonly promises: ReadonlyMap<Guest, Terms>;
  readonly names: ReadonlyMap<Guest, string>;
  /** The directory with the operator's copy of its files. */
  files?: string;
}

export interface HostFault {
  readonly host: string;
  readonly kind: "dead" | "cut off" | "without agent" | "removed";
  /** The host may have a long lease, which only `confirm-dead` ends. */
  readonly wasHeld?: boolean;
  /** The host was cordoned while it was away, so its peers keep that order for it. */
  readonly hasStoredCordon?: boolean;
}

/** What keeps the replicas of DRBD volumes apart. Except with a broken link, those on `host` are the deficient ones. */
export interface ReplicaFault {
  readonly kind: "resync" | "dead disk" | "unrepaired" | "broken link";
  readonly host?: string;
}

export class Model {
  readonly layout: Layout;
  readonly guests = new Map<string, Guest>();
  /** The deleted guests whose disks were kept, with the oldest first. */
  readonly kept = new Set<Guest>();
  /** Those of them that are the last guest of their name. */
  readonly deleted = new Map<string, Guest>();
  /** The names that were deleted while a host was away, so that the command must be repeated. */
  readonly halfDeleted = new Set<string>();
  /** The hosts that have a record under each name. A reinstalled host gets only those of promised guests again. */
  readonly recordHolders = new Map<string, Set<string>>();
  /** The names that an open job uses. Their state is unknown until it ends. */
  readonly busy = new Set<string>();
  /** The disks that no guest has, with the newest last. */
  readonly spareDisks: Disk[] = [];
  /** The files that the commands in progress may delete. */
  readonly deletable = new Set<string>();
  readonly pools = new Set(poolNames);
  readonly drained = new Set<string>();
  readonly cordoned = new Set<string>();
  /** Guests, hosts and `fleet`. */
  readonly held = new Set<string>();
  /** The file with each host's newest valid backup. */
  readonly hostBackups = new Map<string, string>();
  /** The guests' backups that are on the storage, with the newest last. */
  backups: Backup[] = [];
  readonly policies: Policy[] = [];
  /** A write that was not acknowledged may or may not reach its disk. */
  readonly unacknowledged = new Set<number>();
  /** The host that has not mounted the backup storage. */
  withoutBackups: string | undefined;
  recoveryKeyFile = "";
  fault: HostFault | undefined;
  share: "slow" | "full" | undefined;
  replicaFault: ReplicaFault | undefined;
  /** The host whose volume groups have no free space. */
  fullGroups: string | undefined;
  /** What the storage had at the last check. */
  images: ReadonlyMap<string, Image> = new Map();
  /** @until 0.7.0: release 0.5.0 pins no guest by default, and has no commands for guests' ids. */
  isPreviousRelease = false;
  isShutDown = false;
  hasOneVoter = false;
  hasBackups = false;
  growths = 0;
  /** How often a guest has got its disks from a backup. */
  restores = 0;

  constructor(layout: Layout) {
    this.layout = layout;
  }

  get hypervisors(): string[] {
    return hostNames.slice(0, this.layout.third === "witness" ? 2 : 3);
  }

  get availableHypervisors(): string[] {
    return this.hypervisors.filter((host) => host !== this.fault?.host);
  }

  get isHostHeld(): boolean {
    return [...this.held].some((subject) => !guestNames.includes(subject));
  }

  get hasShare(): boolean {
    return this.layout.storage !== "drbd";
  }

  /** Whether new disks and the guests' jobs can count on the storage. */
  get isStorageSound(): boolean {
    return this.share !== "full" && !this.replicaFault && !this.fullGroups;
  }

  get canMirror(): boolean {
    return !this.replicaFault && this.availableHypervisors.length === this.hypervisors.length;
  }

  get isCalm(): boolean {
    return !this.fault && this.isStorageSound && !this.isShutDown && !this.isHostHeld && this.busy.size === 0;
  }

  /** Whether the host's own storage is sure to have the guest's last writes. */
  hasData(guest: Guest, host: string): boolean {
    const { replicaFault } = this;
    if (replicaFault === undefined) return true;
    // Only a run records which replica is current.
    if (guest.host === undefined) return false;
    return replicaFault.kind === "broken link" ? host === guest.host : ![undefined, host].includes(replicaFault.host);
  }

  guest(name: string): Guest {
    const guest = this.guests.get(name);
    if (guest === undefined) throw new Error(`the command has succeeded, but there is no guest ${name}`);
    return guest;
  }

  guestsOn(host: string): Guest[] {
    return [...this.guests.values()].filter((guest) => guest.isRunning && guest.host === host);
  }

  add(name: string, terms: Pick<Terms, "disks"> & Partial<Terms>): Guest {
    const defaults = { hostClass: "any", isDown: false, cpus: 1, devices: [] };
    return this.enter(
      { name, names: new Set(), terms: { ...defaults, ...terms }, snapshots: new Map(), isRunning: false },
      name,
    );
  }

  /** Gives a free name to a new, restored or renamed guest. */
  enter(guest: Guest, name: string): Guest {
    if (this.guests.has(name)) throw new Error(`the command has succeeded, but the name ${name} is in use`);
    this.guests.set(name, Object.assign(guest, { name, followsLostRecord: this.recordHolders.get(name)?.size === 0 }));
    this.#claim(guest);
    this.halfDeleted.delete(name);
    return guest;
  }

  /** Gives a guest the name that an earlier policy has for it. */
  reinstate(guest: Guest, name: string): void {
    if (this.isPresent(guest)) this.guests.delete(guest.name);
    // A stop belongs to the name, and ends when another guest gets that.
    if (name !== guest.name) guest.isStopped = false;
    this.guests.set(name, Object.assign(guest, { name }));
    this.#claim(guest);
  }

  #claim(guest: Guest): void {
    const earlier = this.deleted.get(guest.name);
    if (earlier !== undefined && earlier !== guest) earlier.isStopped = false;
    for (const [name, each] of this.deleted) if (each === earlier || each === guest) this.deleted.delete(name);
    this.kept.delete(guest);
    guest.names.add(guest.name);
    guest.isForgotten = false;
  }

  /** Returns the guests that were deleted, and whose disks or backups remain. */
  formerGuests(): Guest[] {
    return [...new Set([...this.backups.map(({ guest }) => guest), ...this.kept])].filter(
      (guest) => !this.isPresent(guest),
    );
  }

  rename(from: string, to: string): Guest {
    const guest = this.enter(this.guest(from), to);
    this.guests.delete(from);
    return guest;
  }

  isPresent(guest: Guest): boolean {
    return this.guests.get(guest.name) === guest;
  }

  /** The last backup of each guest stays for good, whether that guest is present or not. */
  mayExpire(backup: Backup): boolean {
    return backup.isAged === true && backup !== this.backups.findLast(({ guest }) => guest === backup.guest);
  }

  change(name: string, terms: Partial<Terms>): void {
    const guest = this.guest(name);
    guest.terms = { ...guest.terms, ...terms };
  }

  /** Remembers a policy for a later rollback, unless a command has been applied to it only in part. */
  recordPolicy(number: number): void {
    const promised = [...this.guests.values()].filter(({ isUnpromised }) => !isUnpromised);
    const promises = new Map(promised.map((guest) => [guest, guest.terms]));
    this.policies.push({ number, promises, names: new Map(promised.map((guest) => [guest, guest.name])) });
    if (this.busy.size + this.halfDeleted.size > 0) this.policies.length = 0;
  }

  shouldRun({ terms, isStopped }: Guest): boolean {
    return !terms.isDown && !isStopped && !this.isShutDown;
  }

  /** Returns the hosts that have no reason to refuse the guest. */
  candidates({ terms }: Guest): string[] {
    return this.availableHypervisors.filter(
      (host) => ["any", host].includes(terms.hostClass) && !this.drained.has(host) && !this.cordoned.has(host),
    );
  }

  isOutOfReach({ host }: Guest): boolean {
    return host !== undefined && host === this.fault?.host;
  }

  /** Whether a documented rule allows the guest's run to end now. */
  mayEnd(guest: Guest): boolean {
    const survives = this.fault?.kind === "without agent" || (this.fault?.kind === "cut off" && guest.isPinned);
    const isMisplaced = !["any", guest.host].includes(guest.terms.hostClass);
    return !this.shouldRun(guest) || isMisplaced || (this.isOutOfReach(guest) && !survives);
  }

  /** Returns the hosts on one of which the guest must come to run. */
  expectedPlace(guest: Guest): readonly string[] | "off" | "either" {
    if (this.busy.has(guest.name)) return "either";
    if (guest.isRunning && !guest.mayRestart) return this.hypervisors;
    if (this.held.has(guest.name) || guest.isUnpromised) return "either";
    const isLost = this.isOutOfReach(guest);
    if (!this.shouldRun(guest)) return isLost && guest.isRunning ? "either" : "off";
    const waitsForHost = isLost && (guest.isPinned || this.fault?.kind === "without agent");
    const isBlocked = this.isHostHeld || this.fault?.wasHeld || this.share === "full";
    // A silent host may have a domain with the name of a guest that has never run.
    const mayBeUnseen = this.fault !== undefined && guest.host === undefined;
    const hosts = this.candidates(guest);
    const lacksData = !hosts.some((host) => this.hasData(guest, host));
    if (waitsForHost || isBlocked || mayBeUnseen || lacksData) return "either";
    if (this.firstStart(guest) === "waits for its snapshots") return "either";
    return guest.takenOverBy === undefined ? hosts : [...new Set([...hosts, guest.takenOverBy])];
  }

  /** Says what a snapshot before the first run means for the guest's start. */
  firstStart(guest: Guest): "free" | "waits for its snapshots" | "needs accept-data" {
    const { host, snapshotHost, snapshots, terms } = guest;
    if (host !== undefined || snapshotHost === undefined || snapshots.size === 0) return "free";
    if (!["any", snapshotHost].includes(terms.hostClass)) return "needs accept-data";
    return this.candidates(guest).includes(snapshotHost) ? "free" : "waits for its snapshots";
  }

  /** Whether a documented limit of the guest's situation is the reason that a refusal gives. */
  explainsRefusal(name: string, text: string): boolean {
    if (this.withoutBackups !== undefined && /mount the backup storage/.test(text)) return true;
    if (this.isPreviousRelease && /already exists|earlier guest/.test(text)) return true;
    const guest = this.guests.get(name);
    if (guest === undefined) return false;
    const { host, isRunning, isBuilt, hasLostHome, isUnproven, snapshotHost } = guest;
    return [
      // A guest that waits for a host could start at any moment.
      this.shouldRun(guest) && !isRunning && /berth explain/,
      isBuilt && host === undefined && /has not run in this fleet yet|has no definition yet/,
      // A rollback may have given it a disk, which is not attached during a hold.
      this.held.has(name) && /only at its next start/,
      !isRunning && /policy adds the disk \w+ at the next start/,
      guest.hasMissedImage && /was removed, and only the running/,
      hasLostHome && /start the guest once/,
      isUnproven && /berth accept-data/,
      snapshotHost && /has no snapshot|libvirt does not list/,
    ].some((reason) => reason instanceof RegExp && reason.test(text));
  }

  /** Returns the conditions that are in force for a step about one guest, or about all. */
  conditions(name?: string): Condition[] {
    const guests = [...this.guests.values()].filter((guest) => guest.name === (name ?? guest.name));
    const inForce: Record<Condition, boolean> = {
      dead: this.fault?.kind === "dead",
      "cut off": this.fault?.kind === "cut off",
      drained: this.drained.size > 0,
      "without agent": this.fault?.kind === "without agent",
      stopped: guests.some(({ isStopped }) => isStopped),
      held: guests.some((guest) => this.held.has(guest.name)),
      pinned: guests.some(({ isPinned }) => isPinned),
      "never run": guests.some(({ host }) => host === undefined),
      slow: this.share === "slow",
      full: this.share === "full",
      unmounted: this.withoutBackups !== undefined,
      resync: this.replicaFault?.kind === "resync",
      "dead disk": this.replicaFault?.kind === "dead disk",
      unrepaired: this.replicaFault?.kind === "unrepaired",
      "broken link": this.replicaFault?.kind === "broken link",
      "full group": this.fullGroups !== undefined,
    };
    return conditions.filter((condition) => inForce[condition]);
  }
}

const ofFleets = ["dead", "cut off", "drained", "without agent", "stopped", "held", "pinned", "never run"] as const;
const ofShares = ["slow", "full", "unmounted"] as const;
const ofReplicas = ["resync", "dead disk", "unrepaired", "broken link", "full group"] as const;
const conditions = [...ofFleets, ...ofShares, ...ofReplicas];

/** Returns the conditions that a fleet with this storage can have. */
export function conditionsOn(storage: Layout["storage"]): readonly Condition[] {
  return storage === "drbd"
    ? [...ofFleets.filter((name) => name !== "pinned"), ...ofReplicas]
    : [...ofFleets, ...ofShares];
}

export type Condition = (typeof conditions)[number];

export function filesOf(guest: Guest | undefined): string[] {
  return [...(guest?.terms.disks.values() ?? [])].flatMap(({ files }) => files);
}
