/**
 * A whole fleet on one machine: private hosts on one bridge, each with its own libvirtd and real guests, agents and
 * dead-men as real processes, and a recorder beside them. Everything ends with the test's process.
 */
import { randomUUID } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeFleet } from "@berth/agent/membership/make-fleet";
import { type Profile, profiles } from "@berth/claims";
import { type DiskRecord, makeDisk, readDisk } from "./disk-record.ts";
import { between, type Cut, Fabric } from "./fabric.ts";
import { addressOf, FleetHost } from "./fleet-host.ts";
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

/** What a fleet is made of. */
export interface FleetInit {
  /** @default 3 */
  readonly hosts?: number;
  /** @default "fast" */
  readonly profile?: "fast" | "lan";
  readonly guests: readonly GuestPromise[];
  /** Guests that a later policy promises: the recorder has to know their names beforehand. @default none */
  readonly later?: readonly string[];
  /** More lines for every host's configuration. @default none */
  readonly config?: readonly string[];
  /** An address on the bridge itself, which every host reaches whatever is cut. @default none */
  readonly address?: string;
  /** Departures from libvirt's stock `qemu.conf` on every host. @default none */
  readonly qemuSettings?: readonly string[];
  /** Installs libvirt's hook. @default true */
  readonly hook?: boolean;
  /** Done to the hosts before they are powered on, such as setting classes. @default nothing */
  readonly prepare?: (hosts: readonly FleetHost[]) => void;
  /** Hosts that can run Linux containers too. @default false */
  readonly containers?: boolean;
  /** Starts dead-men and agents; else only the hosts. @default true */
  readonly berth?: boolean;
  /** The checkout whose daemons and hook the hosts run. @default this one */
  readonly checkout?: string;
}

const prefix = "berth-fleet-";

/** A running fleet. `await using` takes it down. */
export class Fleet {
  readonly folder: string;
  readonly fabric: Fabric;
  readonly recorder: Recorder;
  readonly profile: Profile;
  readonly hosts: readonly FleetHost[];
  #guests: readonly GuestPromise[];

  private constructor(parts: Pick<Fleet, "folder" | "fabric" | "recorder" | "profile" | "hosts">, init: FleetInit) {
    this.folder = parts.folder;
    this.fabric = parts.fabric;
    this.recorder = parts.recorder;
    this.profile = parts.profile;
    this.hosts = parts.hosts;
    this.#guests = init.guests;
  }

  static async start(init: FleetInit): Promise<Fleet> {
    removeLeftFolders();
    const folder = mkdtempSync(join(tmpdir(), prefix));
    chmodSync(folder, 0o755);
    const names = Array.from({ length: init.hosts ?? 3 }, (_, index) => `h${index + 1}`);
    const guests = [...init.guests.map(({ name }) => name), ...(init.later ?? [])];
    const [fabric, recorder] = await Promise.all([
      Fabric.start(init.address),
      Recorder.start({ folder: join(folder, "ticks"), hosts: names, guests }),
    ]);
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
      });
    });
    const profile = profiles[init.profile ?? "fast"];
    const fleet = new Fleet({ folder, fabric, recorder, profile, hosts }, init);
    try {
      await fleet.#found(init);
    } catch (cause) {
      await fleet.stop();
      throw cause;
    }
    return fleet;
  }

  async #found(init: FleetInit): Promise<void> {
    const plans = this.hosts.map(({ name, stateDir }, index) => {
      return { stateDir, host: name, listen: [`/ip4/${addressOf(index + 1)}/tcp/7946`] };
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

  /** Starts every dead-man and then every agent. */
  async startBerth(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.start("dead-man")));
    await Promise.all(this.hosts.map((host) => host.start("agent")));
  }

  host(name: string): FleetHost {
    const found = this.hosts.find((host) => host.name === name);
    if (found === undefined) throw new Error(`no host ${name}`);
    return found;
  }

  /** What the policy promises now. */
  get promises(): readonly GuestPromise[] {
    return this.#guests;
  }

  get guests(): readonly string[] {
    return this.#guests.map(({ name }) => name);
  }

  /** Puts another policy on every host; agents notice the file, or on SIGHUP. */
  setPolicy(guests: readonly GuestPromise[], networks: readonly NetworkPromise[] = []): void {
    this.#guests = guests;
    this.#makeDisks();
    for (const host of this.hosts) host.writePolicy(fleetPolicy(guests, networks, this.storage));
    this.reload();
  }

  /** The storage that all hosts share: guests' disks, with locks that work between hosts. */
  get storage(): string {
    return join(this.folder, "storage");
  }

  /** A promised guest's definition, for starting a copy by hand. */
  xmlOf(guest: string): string {
    const promise = this.#guests.find(({ name }) => name === guest);
    if (promise === undefined) throw new Error(`no guest ${guest}`);
    return fleetGuestXml(promise, this.storage);
  }

  /** What the guest's disk tells of everything that ever wrote on it. */
  diskOf(guest: string): DiskRecord {
    return readDisk(diskPath(guest, this.storage));
  }

  /** Second copies and late writes on any disk, as `guest: what`; empty where all is as it should be. */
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

  /** Lets every agent look at its policy now. */
  reload(): void {
    for (const host of this.hosts) if (host.isUp) host.reload();
  }

  /** No frame passes between the two sides, in either direction. Adds to what is cut. */
  async partition(one: readonly string[], other: readonly string[]): Promise<number> {
    return this.cut(between(one, other));
  }

  /** Adds these cuts. @returns the moment from which on they hold */
  async cut(cuts: readonly Cut[]): Promise<number> {
    await this.fabric.cut([...this.fabric.cuts, ...cuts]);
    return nowMs();
  }

  /** @returns the moment from which on every frame passes */
  async heal(): Promise<number> {
    await this.fabric.cut([]);
    return nowMs();
  }

  /** Waits until `holds` is true of what was recorded since `sinceMs`. @throws Error after `withinMs`, with `what` and the logs' ends */
  async until(
    what: string,
    holds: (record: RunRecord) => boolean | Promise<boolean>,
    {
      withinMs,
      sinceMs = 0,
      everyMs = 25,
    }: { readonly withinMs: number; readonly sinceMs?: number; readonly everyMs?: number },
  ): Promise<RunRecord> {
    const endMs = nowMs() + withinMs;
    for (;;) {
      const record = await this.recorder.look(sinceMs);
      if (await holds(record)) return record;
      if (nowMs() > endMs) throw new Error(`not within ${withinMs} ms: ${what}\n${this.describe(record)}`);
      await delay(everyMs);
    }
  }

  /** Waits until every one of these guests executes on exactly one host, has a process there only, and has so for `steadyMs`. */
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
    let whole: RunRecord | undefined;
    const last = await this.until(
      `${guests.join(", ")} on exactly one host${on === undefined ? "" : ` of ${on.join(", ")}`}`,
      async (record) => {
        sinceMs = isSettled(record) ? Math.min(sinceMs, record.nowMs) : Number.POSITIVE_INFINITY;
        if (record.nowMs - sinceMs < steadyMs) return false;
        // Callers read the guests' hosts from the result, and a guest that waits for a CPU executes nowhere.
        whole = await this.recorder.look();
        return isSettled(whole);
      },
      { withinMs, sinceMs: nowMs() },
    );
    return whole ?? last;
  }

  /** Waits until these guests are settled, and every agent that is awake hears the others that are, and holds a lease from them. */
  async calm(guests: readonly string[], withinMs = 120_000): Promise<void> {
    const endMs = nowMs() + withinMs;
    const awake = this.hosts.filter(({ isAwake }) => isAwake);
    const ready = async () =>
      (await Promise.all(awake.map((host) => host.isReady(awake.map(({ name }) => name))))).every((is) => is);
    await this.until("every agent hears all others and holds a lease", ready, {
      withinMs,
      sinceMs: nowMs(),
      everyMs: 100,
    });
    await this.settled(guests, { withinMs: endMs - nowMs() });
  }

  /** Incarnation of every host that is awake: a host that was fenced or has booted begins another one. */
  async incarnations(): Promise<ReadonlyMap<string, number>> {
    const awake = this.hosts.filter(({ isAwake }) => isAwake);
    const each = awake.map(async (host) => [host.name, (await host.snapshot()).claims.inc] as const);
    return new Map(await Promise.all(each));
  }

  /** Waits until the recorder's clock has passed `forMs` from now; for faults that last a certain time. */
  async pass(forMs: number): Promise<void> {
    const endMs = nowMs() + forMs;
    while (nowMs() < endMs) await delay(Math.min(100, Math.max(1, endMs - nowMs())));
  }

  /** The one host that executes the guest; waits for it. */
  async ownerOf(guest: string): Promise<FleetHost> {
    const record = await this.settled([guest], { withinMs: 120_000, steadyMs: 0 });
    return this.host(executingOn(record, guest)[0] ?? "");
  }

  /** The same, once every agent that is awake names it as the guest's owner. */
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

  /** Where everything is, for messages of failures. */
  describe(record: RunRecord): string {
    const places = this.guests.map(
      (guest) => `${guest}: executes on [${executingOn(record, guest)}], present on [${presentOn(record, guest)}]`,
    );
    const cuts = this.fabric.cuts.map(({ from, to }) => `${from}>${to}`);
    return [...places, `cuts: ${cuts.join(" ") || "none"}`, `logs: ${this.folder}`].join("\n");
  }

  async stop(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.stop()));
    await Promise.all([this.fabric.close(), this.recorder.close()]);
    if (process.env.BERTH_KEEP_LOGS === undefined) rmSync(this.folder, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

/** No test lasts this long, ms. */
const leftAfterMs = 24 * 3_600_000;

/**
 * A test that was killed took its processes along, but not its files. Whether it still runs cannot be told by a pid: it may
 * live in another pid namespace that shares this folder.
 */
function removeLeftFolders(): void {
  for (const name of readdirSync(tmpdir())) {
    if (!name.startsWith(prefix)) continue;
    const path = join(tmpdir(), name);
    const status = statSync(path, { throwIfNoEntry: false });
    if (status !== undefined && Date.now() - status.mtimeMs > leftAfterMs)
      rmSync(path, { recursive: true, force: true });
  }
}
