/**
 * A complete fleet on one machine: private hosts on one bridge, each with its own libvirtd, real guests, an agent
 * process and a dead-man process, plus one recorder. Everything exits with the test process.
 */
import { randomUUID } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type Profile, profiles } from "@berth/claims";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { until } from "../until.ts";
import { type DiskRecord, makeDisk, readDisk } from "./disk-record.ts";
import { between, type Cut, Fabric } from "./fabric.ts";
import { addressOf, FleetHost, type FleetHostParts } from "./fleet-host.ts";
import {
  diskPath,
  fleetConfig,
  fleetGuestXml,
  fleetPolicy,
  type GuestPromise,
  type NetworkPromise,
} from "./fleet-policy.ts";
import { nowMs, Recorder } from "./recorder.ts";
import { executingOn, presentOn, type RunRecord } from "./run-record.ts";

export type ProfileName = keyof typeof profiles;

export interface FleetInit {
  /** @default 3 */
  readonly hosts?: number;
  /** The host that only votes. @default none */
  readonly witness?: string | undefined;
  /** @default "fast" */
  readonly profile?: ProfileName;
  /** @default a simulated device if the profile allows time for a reset, and otherwise `none` */
  readonly watchdog?: FleetHostParts["watchdog"];
  readonly guests: readonly GuestPromise[];
  /** Guests that a later policy will promise. The recorder needs their names in advance. @default none */
  readonly later?: readonly string[];
  /** Additional lines for every host's configuration file. @default none */
  readonly config?: readonly string[];
  /** An address for the bridge itself, which every host reaches regardless of cuts. @default none */
  readonly address?: string;
  /** Overrides of libvirt's stock `qemu.conf` on every host. @default none */
  readonly qemuSettings?: readonly string[];
  /** Mounts the storage at `nasPath` on every host, which needs the prerequisite `fuse`. @default no mount */
  readonly nas?: FleetHostParts["nas"];
  /** Installs libvirt's hook. @default true */
  readonly hook?: boolean;
  /** Called before the hosts are powered on, for example to set classes. */
  readonly prepare?: (hosts: readonly FleetHost[]) => void;
  /** Whether the hosts can also run Linux containers. @default false */
  readonly containers?: boolean;
  /** Whether to start the dead-man and the agent on each host. @default true */
  readonly berth?: boolean;
  /** The checkout that provides the daemons and the hook. @default this checkout */
  readonly checkout?: string;
}

const prefix = "berth-fleet-";

export class Fleet {
  readonly folder: string;
  readonly fabric: Fabric;
  readonly recorder: Recorder;
  readonly profile: Profile;
  readonly hosts: readonly FleetHost[];
  #guests: readonly GuestPromise[];
  #keepsLogs = process.env.BERTH_KEEP_LOGS !== undefined;

  private constructor(parts: Pick<Fleet, "folder" | "fabric" | "recorder" | "profile" | "hosts">, init: FleetInit) {
    this.folder = parts.folder;
    this.fabric = parts.fabric;
    this.recorder = parts.recorder;
    this.profile = parts.profile;
    this.hosts = parts.hosts;
    this.#guests = init.guests;
  }

  static async start(init: FleetInit): Promise<Fleet> {
    removeStaleDirectories();
    const folder = mkdtempSync(join(tmpdir(), prefix));
    chmodSync(folder, 0o755);
    const names = Array.from({ length: init.hosts ?? 3 }, (_, index) => `h${index + 1}`);
    const guests = [...init.guests.map(({ name }) => name), ...(init.later ?? [])];
    const [fabric, recorder] = await Promise.all([
      Fabric.start(init.address),
      Recorder.start({ folder: join(folder, "ticks"), hosts: names, guests }),
    ]);
    const profile = profiles[init.profile ?? "fast"];
    const hosts = names.map((name, index) => {
      mkdirSync(join(folder, name));
      const { containers = false, qemuSettings = [] } = init;
      return new FleetHost({
        fabric,
        recorder,
        folder,
        name,
        number: index + 1,
        hostUuid: randomUUID(),
        containers,
        qemuSettings,
        checkout: init.checkout,
        nas: init.nas,
        watchdog: init.watchdog ?? (profile.watchdogMs > 0 ? "simulated" : "none"),
      });
    });
    const fleet = new Fleet({ folder, fabric, recorder, profile, hosts }, init);
    try {
      await fleet.#bootstrap(init);
    } catch (cause) {
      await fleet.stop();
      throw cause;
    }
    return fleet;
  }

  async #bootstrap(init: FleetInit): Promise<void> {
    const plans = this.hosts.map(({ name, stateDir }, index) => {
      return {
        stateDir,
        host: name,
        hypervisor: name !== init.witness,
        listen: [`/ip4/${addressOf(index + 1)}/tcp/7946`],
      };
    });
    await makeFleet(plans, { fleet: "e2e", profile: this.profile });
    mkdirSync(this.storage);
    this.#makeDisks();
    for (const host of this.hosts) {
      host.writePolicy(fleetPolicy(this.#guests, [], this.storage));
      host.writeConfig(fleetConfig(init.config ?? []));
      host.setHook(init.hook ?? true);
    }
    init.prepare?.(this.hosts);
    await Promise.all(this.hosts.map((host) => host.powerOn()));
    if (init.berth ?? true) await this.startBerth();
  }

  async startBerth(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.start("dead-man")));
    await Promise.all(this.hosts.map((host) => host.start("agent")));
  }

  host(name: string): FleetHost {
    const found = this.hosts.find((host) => host.name === name);
    if (found === undefined) throw new Error(`no host ${name}`);
    return found;
  }

  get promises(): readonly GuestPromise[] {
    return this.#guests;
  }

  get guests(): readonly string[] {
    return this.#guests.map(({ name }) => name);
  }

  setPolicy(guests: readonly GuestPromise[], networks: readonly NetworkPromise[] = []): void {
    this.#guests = guests;
    this.#makeDisks();
    for (const host of this.hosts) host.writePolicy(fleetPolicy(guests, networks, this.storage));
    this.reload();
  }

  /** The shared directory of the guests' disks. File locks in it work across hosts. */
  get storage(): string {
    return join(this.folder, "storage");
  }

  xmlOf(guest: string): string {
    const promise = this.#guests.find(({ name }) => name === guest);
    if (promise === undefined) throw new Error(`no guest ${guest}`);
    return fleetGuestXml(promise, this.storage);
  }

  diskOf(guest: string): DiskRecord {
    return readDisk(diskPath(guest, this.storage));
  }

  /** Returns evidence of second copies and late writes on all disks, each as `guest: fault`. */
  diskFaults(): readonly string[] {
    const withDisk = this.#guests.filter(({ disk }) => disk !== undefined);
    return withDisk.flatMap(({ name }) => this.diskOf(name).faults.map((fault) => `${name}: ${fault}`));
  }

  #makeDisks(): void {
    for (const { name, disk } of this.#guests) {
      const path = diskPath(name, this.storage);
      if (disk !== undefined && !existsSync(path)) makeDisk(path);
    }
  }

  reload(): void {
    for (const host of this.hosts) if (host.isUp) host.reload();
  }

  /** Drops all frames between the two groups, in addition to the existing cuts. */
  async partition(one: readonly string[], other: readonly string[]): Promise<number> {
    return this.cut(between(one, other));
  }

  /** Adds cuts and returns the time from which they are in effect. */
  async cut(cuts: readonly Cut[]): Promise<number> {
    await this.fabric.cut([...this.fabric.cuts, ...cuts]);
    return nowMs();
  }

  async heal(): Promise<number> {
    await this.fabric.cut([]);
    return nowMs();
  }

  /** Waits until `holds` is true for the record since `sinceMs`. @throws Error after `withinMs` */
  async until(
    what: string,
    holds: (record: RunRecord) => boolean | Promise<boolean>,
    {
      withinMs,
      sinceMs = 0,
      everyMs = 25,
    }: { readonly withinMs: number; readonly sinceMs?: number; readonly everyMs?: number },
  ): Promise<RunRecord> {
    let record: RunRecord;
    const probe = async () => {
      record = await this.recorder.look(sinceMs);
      return (await holds(record)) ? record : undefined;
    };
    return until(what, probe, withinMs, everyMs, () => this.describe(record));
  }

  /** Waits until each guest has executed on exactly one host, with no process on any other, for `steadyMs`. */
  async settled(
    guests: readonly string[],
    { withinMs, steadyMs = 500, on }: { withinMs: number; steadyMs?: number; on?: readonly string[] },
  ): Promise<RunRecord> {
    const isSettled = (record: RunRecord) =>
      guests.every((guest) => {
        const [host, ...others] = executingOn(record, guest);
        const present = presentOn(record, guest);
        return host !== undefined && others.length === 0 && present.length === 1 && (on ?? [host]).includes(host);
      });
    let sinceMs = Number.POSITIVE_INFINITY;
    let fullRecord: RunRecord | undefined;
    const last = await this.until(
      `${guests.join(", ")} on exactly one host${on === undefined ? "" : ` of ${on.join(", ")}`}`,
      async (record) => {
        sinceMs = isSettled(record) ? Math.min(sinceMs, record.nowMs) : Number.POSITIVE_INFINITY;
        if (record.nowMs - sinceMs < steadyMs) return false;
        // Check the full record again before returning it: callers read the guests' hosts from it, and a guest that is
        // waiting for a CPU appears to execute nowhere.
        fullRecord = await this.recorder.look();
        return isSettled(fullRecord);
      },
      { withinMs, sinceMs: nowMs() },
    );
    return fullRecord ?? last;
  }

  /** Waits until every awake agent reaches the other awake agents and holds a lease, and the guests are settled. */
  async calm(guests: readonly string[], withinMs = 120_000): Promise<void> {
    const endMs = nowMs() + withinMs;
    const awake = this.hosts.filter(({ isAwake }) => isAwake);
    const ready = async () =>
      (await Promise.all(awake.map((host) => host.isReady(awake.map(({ name }) => name))))).every((is) => is);
    await this.until("every agent reaches all others and holds a lease", ready, {
      withinMs,
      sinceMs: nowMs(),
      everyMs: 100,
    });
    await this.settled(guests, { withinMs: endMs - nowMs() });
  }

  async incarnations(): Promise<ReadonlyMap<string, number>> {
    const awake = this.hosts.filter(({ isAwake }) => isAwake);
    const each = awake.map(async (host) => [host.name, (await host.snapshot()).claims.inc] as const);
    return new Map(await Promise.all(each));
  }

  /** Waits `forMs` by the recorder's clock. Used for faults of a fixed duration. */
  async pass(forMs: number): Promise<void> {
    const endMs = nowMs() + forMs;
    while (nowMs() < endMs) await delay(Math.min(100, Math.max(1, endMs - nowMs())));
  }

  /** Waits until exactly one host executes the guest, and returns that host. */
  async ownerOf(guest: string): Promise<FleetHost> {
    const record = await this.settled([guest], { withinMs: 120_000, steadyMs: 0 });
    return this.host(executingOn(record, guest)[0] ?? "");
  }

  /** Like {@link ownerOf}, but also waits until every awake agent reports that host as the owner. */
  async knownOwnerOf(guest: string): Promise<FleetHost> {
    await this.calm([guest]);
    const owner = await this.ownerOf(guest);
    const knows = async (host: FleetHost) =>
      (await host.snapshot()).claims.guests.some((view) => view.guest === guest && view.claim?.owner === owner.name);
    const allKnow = async () =>
      (await Promise.all(this.hosts.filter(({ isAwake }) => isAwake).map(knows))).every(Boolean);
    await this.until(`every agent knows that ${owner.name} owns ${guest}`, allKnow, { withinMs: 60_000, everyMs: 100 });
    return owner;
  }

  describe(record: RunRecord): string {
    const places = this.guests.map(
      (guest) => `${guest}: executes on [${executingOn(record, guest)}], present on [${presentOn(record, guest)}]`,
    );
    const cuts = this.fabric.cuts.map(({ from, to }) => `${from}>${to}`);
    return [...places, `cuts: ${cuts.join(" ") || "none"}`, this.keepLogs()].join("\n");
  }

  /** Keeps the fleet's directory after the test, and returns a line that names it for a failure message. */
  keepLogs(): string {
    this.#keepsLogs = true;
    return `logs: ${this.folder}`;
  }

  async stop(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.stop()));
    await Promise.all([this.fabric.close(), this.recorder.close()]);
    if (!this.#keepsLogs) rmSync(this.folder, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

/** Age at which a fleet directory is considered stale. No test runs this long. */
const staleAfterMs = 24 * 3_600_000;

/** Finds the leftovers of killed tests by age, because a pid says nothing about a test in another pid namespace. */
function removeStaleDirectories(): void {
  for (const name of readdirSync(tmpdir())) {
    if (!name.startsWith(prefix)) continue;
    const path = join(tmpdir(), name);
    const status = statSync(path, { throwIfNoEntry: false });
    if (status !== undefined && Date.now() - status.mtimeMs > staleAfterMs)
      rmSync(path, { recursive: true, force: true });
  }
}
