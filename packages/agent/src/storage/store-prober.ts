import {
  type GuestId,
  type HostId,
  isFailing,
  probePeriodMs,
  type StartObstacle,
  StoreHistory,
  type StoreReport,
  type StoreStamp,
  StoreStamps,
  type StoreUser,
} from "@berth/claims";
import { originalOf } from "@berth/host-policy/unchanged-promises";
import { type GuestPromise, isActive } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { type DiskHost, diskHost, probeConnectionDestroy, type StorageHost } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { ProtocolLoop } from "../core/protocol-loop.ts";
import { ReplicatedValue } from "../core/replicated-value.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../core/service.ts";
import { GuestIo, type StoreUse } from "./guest-io.ts";
import type { StateRecordStore } from "./records/state-record-store.ts";
import { type Store, type StoreBasis, type StoredDisk, storedDisks } from "./store-disks.ts";

interface Dependencies
  extends Pick<HostContext, "agent" | "home" | "clock" | "network" | "policy" | "domains" | "events"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly storageHost: StorageHost;
  readonly fencing: { needsOperator(guest: GuestId): boolean };
  readonly startCheck: {
    recordOf(guest: GuestId): ReturnType<StateRecordStore["get"]>;
    waiver(guest: GuestId): string | undefined;
  };
}

interface Probed {
  store: Store;
  guests: GuestId[];
  readonly history: StoreHistory;
  beganMs: number;
  isBusy: boolean;
}

/** A store without running guests here is probed this many times less often, unless a host reports it as failing. */
const standbyFactor = 3;
const devicesMs = 60_000;
/** All disks are located again this often, because a symbolic link can change without a change of the mounts. */
const linksMs = 600_000;
/** A scan visits every guest, so a large fleet collects its changes for longer. */
const guestsPerSecond = 200;
/** The least pause after a scan of a large fleet, as a multiple of its duration. */
const pauseFactor = 100;
/** Limit on the stores and guests listed in one notice. */
const listedMax = 200;
const textMax = 600;

/** Probes the stores of guests that this host runs or may receive, and passes all hosts' results to the protocol. */
export class StoreProber implements Service {
  readonly handlers: NoticeHandlers;
  readonly #deps: Dependencies;
  readonly #applies: (promise: GuestPromise) => boolean;
  readonly #periodMs: number;
  readonly #replicated: ReplicatedValue<"stores">;
  readonly #stamps: StoreStamps;
  readonly #io: GuestIo;
  #guests = new Map<GuestId, { readonly basis: StoreBasis; readonly disks: readonly StoredDisk[] }>();
  #stores = new Map<string, Probed>();
  /** The stores that each peer has lost. */
  readonly #lostBy = new Map<HostId, ReadonlySet<string>>();
  #isStale = true;
  #hasDisks = false;
  #pauseMs = 0;
  #lastScan = { atMs: 0, devicesMs: 0, allMs: 0, mounts: "", resolveVolume: undefined as unknown };
  #lostGuests: NoticeOf<"stores">["guests"] = [];
  #obstacles = "[]";
  #hadUsers = false;
  #hasChanges = false;
  #hasPublished = false;
  #severs: boolean | "asked" | undefined;
  #isStopped = false;

  /** @param applies whether the guest's driver accesses its disks through this host */
  constructor(dependencies: Dependencies, applies: (promise: GuestPromise) => boolean) {
    this.#deps = dependencies;
    this.#applies = applies;
    this.#periodMs = probePeriodMs(dependencies.agent.storageFailoverSeconds * 1_000 || undefined);
    this.#io = new GuestIo(dependencies, this.#periodMs);
    this.#stamps = new StoreStamps(dependencies.home.self);
    this.#replicated = new ReplicatedValue(
      dependencies,
      "stores",
      () => this.#notice(),
      ({ stores, guests }) => [stores.map(({ store, is, why }) => [store, is, why]), guests],
    );
    this.handlers = {
      stores: (from, notice) => {
        this.#replicated.handlers.stores?.(from, notice);
        this.#onPeerReport(from, notice.stores, notice.stamp);
      },
    };
  }

  /** Returns the reports by host, including this one. Hosts without stores are absent. */
  reports(): ReadonlyMap<HostId, Omit<NoticeOf<"stores">, "kind">> {
    return this.#replicated.values();
  }

  /** Whether the guest has stores that are probed, and the latest probe of each has succeeded. */
  reachesStoresOf(guest: GuestId): boolean {
    const results = [...this.#stores.values()]
      .filter(({ guests }) => guests.includes(guest))
      .map(({ history }) => history.result);
    return (
      results.length > 0 &&
      results.every((result) => result !== undefined && result.is !== "unknown" && !isFailing(result))
    );
  }

  /** Signals that the policy, a state record or the set of active guests may have changed. */
  request(): void {
    this.#isStale = true;
  }

  tick(): void {
    const { bootMs } = this.#deps.clock.now();
    if (!this.#deps.home.hypervisor || this.#isStopped) return;
    const sinceMs = bootMs - this.#lastScan.atMs;
    const restMs = Math.min(this.#periodMs, Math.floor(this.#guests.size / guestsPerSecond) * 1_000);
    const isDue = this.#isStale ? sinceMs >= restMs : this.#hasDisks && sinceMs >= this.#periodMs;
    if (isDue && sinceMs >= this.#pauseMs) {
      this.#locateDisks(bootMs);
      this.#pauseMs = Math.min(4 * restMs, pauseFactor * (this.#deps.clock.now().bootMs - bootMs));
    }
    for (const { history } of this.#stores.values()) history.tick(bootMs);
    for (const probed of this.#stores.values()) if (this.#isDue(probed, bootMs)) void this.#probe(probed, bootMs);
    if (this.#hasChanges || this.#hadUsers || this.#failing().length > 0) this.#report();
  }

  stop(): void {
    this.#isStopped = true;
    this.#io.close();
  }

  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
    this.#onPeerReport(host, []);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
    for (const host of this.#lostBy.keys()) if (!members.has(host)) this.#onPeerReport(host, []);
  }

  #onPeerReport(host: HostId, stores: readonly StoreReport[], stamp?: StoreStamp): void {
    const delayMs = this.#stamps.receive(host, stores, stamp, this.#deps.clock.now().bootMs);
    if (stores.length === 0 && !this.#lostBy.delete(host)) return;
    if (stores.length > 0) this.#lostBy.set(host, new Set(stores.filter(isFailing).map(({ store }) => store)));
    this.#deps.protocol.handle({ kind: "stores", host, stores, delayMs });
  }

  #runsHere(guest: GuestId): boolean {
    return isActive(this.#deps.domains.byName.get(guest)?.state ?? "shutoff");
  }

  /** A guest's disks are located again only if one of their inputs has changed. */
  #locateDisks(nowMs: number): void {
    const { policy, startCheck, home, agent } = this.#deps;
    const bases = [...policy.guests.values()].flatMap(({ guest, classMatch, wanted }): StoreBasis[] => {
      const [promise, runsHere] = [policy.promises.get(guest), this.#runsHere(guest)];
      const mayRun = runsHere || (classMatch && wanted !== "down");
      const record = mayRun ? startCheck.recordOf(guest) : undefined;
      if (!mayRun || promise === undefined || record?.disks.length === 0) return [];
      if (this.#guests.get(guest)?.basis.promise.type !== promise.type && !this.#applies(promise)) return [];
      return [{ promise, record, runsHere, isWaived: startCheck.waiver(guest) !== undefined }];
    });
    const before = this.#guests;
    this.#isStale = false;
    this.#guests = new Map();
    if (bases.length > 0) {
      const host = { ...diskHost(policy.resolveVolume), self: home.self, settings: agent };
      const changed = this.#changesSince(host, nowMs);
      for (const basis of bases) {
        const known = before.get(basis.promise.name);
        const isSame = known !== undefined && isSameBasis(known.basis, basis);
        const isValid = known && isSame && !changed.all && !(changed.devices && known.disks.some((d) => d.isDevice));
        this.#guests.set(
          basis.promise.name,
          isValid ? known : { basis, disks: storedDisks(basis, host, known?.disks ?? []) },
        );
      }
    }
    this.#hasDisks = [...this.#guests.values()].some(({ disks }) => disks.length > 0);
    this.#listStores();
  }

  #changesSince(host: DiskHost, nowMs: number): { readonly all: boolean; readonly devices: boolean } {
    const [last, mounts, { resolveVolume }] = [
      this.#lastScan,
      host.mounts.map(({ id, point }) => id + point).join(),
      host,
    ];
    const devices = nowMs - last.devicesMs >= devicesMs;
    const all = mounts !== last.mounts || resolveVolume !== last.resolveVolume || nowMs - last.allMs >= linksMs;
    const allMs = all ? nowMs : last.allMs;
    this.#lastScan = { atMs: nowMs, devicesMs: devices ? nowMs : last.devicesMs, allMs, mounts, resolveVolume };
    return { all, devices };
  }

  #listStores(): void {
    const before = this.#stores;
    this.#stores = new Map();
    for (const [guest, { disks }] of this.#guests)
      for (const { store } of disks) {
        if (store === undefined) continue;
        const fresh = () => ({ history: new StoreHistory(), beganMs: Number.NEGATIVE_INFINITY, isBusy: false });
        const probed =
          this.#stores.get(store.name) ??
          Object.assign(before.get(store.name) ?? fresh(), { store, guests: [] as GuestId[] });
        probed.guests.push(guest);
        this.#stores.set(store.name, probed);
      }
    this.#hasChanges ||= [...before.keys()].some((name) => !this.#stores.has(name));
  }

  #isDue({ store, guests, history, beganMs, isBusy }: Probed, nowMs: number): boolean {
    if (isBusy || nowMs - beganMs < this.#periodMs) return false;
    if (nowMs - beganMs >= standbyFactor * this.#periodMs || isFailing(history.result)) return true;
    return this.#isLostByPeer(store.name) || guests.some((guest) => this.#runsHere(guest));
  }

  #isLostByPeer(store: string): boolean {
    return [...this.#lostBy.values()].some((lost) => lost.has(store));
  }

  async #probe(probed: Probed, nowMs: number): Promise<void> {
    const { storageHost, clock } = this.#deps;
    probed.beganMs = nowMs;
    probed.isBusy = true;
    const result = await probed.store
      .probe(storageHost, this.#periodMs)
      .catch((error) => ({ is: "unknown", why: reasonOf(error) }) as const);
    probed.isBusy = false;
    const isChanged =
      result.is !== probed.history.result?.is || isFailing(result) || this.#isLostByPeer(probed.store.name);
    probed.history.add(
      "why" in result ? { is: result.is, why: result.why.slice(0, textMax) } : result,
      clock.now().bootMs,
    );
    if (isChanged && !this.#isStopped) this.#report(true);
  }

  #failing(): Probed[] {
    return [...this.#stores.values()].filter(({ history }) => isFailing(history.result));
  }

  #ownReports(): StoreReport[] {
    const { bootMs } = this.#deps.clock.now();
    return [...this.#stores].flatMap(([name, { history }]) => history.report(name, bootMs) ?? []);
  }

  #notice(): NoticeOf<"stores"> | undefined {
    const stores = this.#ownReports().filter(({ store }) => store.length <= textMax);
    if (stores.length === 0 && !this.#hasPublished) return undefined;
    this.#hasPublished = true;
    const failingFirst = stores.sort((a, b) => Number(isFailing(b)) - Number(isFailing(a)));
    const stamp = this.#stamps.stamp(this.#deps.clock.now().bootMs);
    return { kind: "stores", stores: failingFirst.slice(0, listedMax), guests: this.#lostGuests, stamp };
  }

  /** @param isAwaited sends even an unchanged result, because a peer decides based on how long the result has lasted */
  #report(isAwaited = false): void {
    const { protocol, home, ownership, events } = this.#deps;
    const failing = this.#failing();
    const users = [...new Set(failing.flatMap(({ guests }) => guests))].filter((guest) => this.#runsHere(guest));
    this.#hasChanges = false;
    this.#hadUsers = users.length > 0;
    void this.#io.sample(failing.flatMap((probed) => this.#usesOf(probed)));
    protocol.handle({ kind: "stores", host: home.self, stores: this.#ownReports(), users: users.map(this.#userOf) });
    this.#lostGuests = users.slice(0, listedMax).flatMap((guest) => {
      const why = ownership.guest(guest)?.storeLoss;
      return why === undefined ? [] : { guest, why: why.slice(0, 1_000) };
    });
    this.#replicated.publish(isAwaited ? 0 : Number.POSITIVE_INFINITY);
    const obstacles = failing.flatMap((probed) => this.#obstaclesOf(probed));
    const text = JSON.stringify(obstacles);
    if (text !== this.#obstacles) events.emit("store-obstacles", obstacles);
    this.#obstacles = text;
  }

  #usesOf({ store, guests, history }: Probed): StoreUse[] {
    const running = history.result?.is === "hangs" ? guests.filter((guest) => this.#runsHere(guest)) : [];
    return [...new Set(running)].map((guest) => {
      const { basis, disks = [] } = this.#guests.get(guest) ?? {};
      const onStore = disks.filter((disk) => disk.store?.name === store.name);
      const targets = onStore.map(
        ({ place }) => basis?.record?.disks.find(({ source }) => source.place === place)?.target ?? "",
      );
      return { guest, store: store.name, targets, isDataPort: onStore[0]?.isDataPort };
    });
  }

  #obstaclesOf({ store, guests, history }: Probed): StartObstacle[] {
    const why = `${store.name}: ${history.result?.why}`.slice(0, textMax);
    const isHere = (guest: GuestId) => this.#runsHere(guest) && this.#deps.ownership.guest(guest)?.owned === true;
    return store.isAbsent ? [] : guests.filter((guest) => !isHere(guest)).map((guest) => ({ guest, why }));
  }

  readonly #userOf = (guest: GuestId): StoreUser => ({
    guest,
    needsOperator: this.#deps.fencing.needsOperator(guest),
    disks: (this.#guests.get(guest)?.disks ?? []).map(({ store, lateWrites, isSeverable }) => ({
      ...(store && { store: store.name, stalledMs: this.#io.stalledMs(guest, store.name) }),
      lateWrites: isSeverable && this.#canSever() ? "none" : lateWrites,
    })),
  });

  /** The ability to destroy QEMU's connections is probed on first use, seconds before any guest is due to move. */
  #canSever(): boolean {
    if (this.#severs === undefined)
      void probeConnectionDestroy().then((problem) => {
        this.#severs = problem === undefined;
      });
    this.#severs ??= "asked";
    return this.#severs === true;
  }
}

function isSameBasis(a: StoreBasis, b: StoreBasis): boolean {
  return (
    originalOf(a.promise) === originalOf(b.promise) &&
    a.record === b.record &&
    a.runsHere === b.runsHere &&
    a.isWaived === b.isWaived
  );
}
