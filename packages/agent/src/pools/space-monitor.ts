/** Measures the free space of the pools, and of the other shared stores that this host's guests write to. */
import { guestDisks, parseXml } from "@berth/domain-xml";
import type { Report } from "@berth/p2p/schemas/host-reports";
import { reasonOf } from "@berth/runtime/agent-error";
import { isPoolHost, poolSource } from "@berth/runtime/config/pool";
import { diskHost, locatePath } from "@berth/storage";
import { directorySpace, type Space } from "@berth/storage/volumes";
import type { HostContext } from "../core/host-context.ts";
import { ReplicatedValue } from "../core/replicated-value.ts";
import type { NoticeOf, Service } from "../core/service.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";
import type { PoolService } from "./pool-service.ts";

interface Dependencies extends Pick<HostContext, "clock" | "network" | "home" | "domains" | "policy"> {
  readonly records: Pick<StateRecordStore, "get">;
  readonly pools: PoolService;
}

type Reading = Report<"space">["stores"][number];

/** The tools of Ceph and LVM take about a second. */
const intervalsMs = { dir: 20_000, other: 300_000, failed: 60_000 };

export class SpaceMonitor implements Service {
  readonly tickMs = 10_000;
  readonly replicated: ReplicatedValue<"space">;
  readonly #deps: Dependencies;
  readonly #stores = new Map<string, { dueMs: number; reading?: Reading }>();
  #notice: NoticeOf<"space"> | undefined;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.replicated = new ReplicatedValue(dependencies, "space", () => this.#notice);
  }

  /** Measures again after a change of the pools or of their volumes. */
  refresh(): void {
    for (const store of this.#stores.values()) if (Number.isFinite(store.dueMs)) store.dueMs = 0;
    this.tick();
  }

  tick(): void {
    const measures = this.#deps.home.hypervisor ? this.#measures() : new Map<string, never>();
    for (const source of this.#stores.keys()) if (!measures.has(source)) this.#stores.delete(source);
    for (const [source, measure] of measures) void this.#read(source, measure);
    this.#publish();
  }

  async #read(source: string, measure: () => Promise<Space | undefined>): Promise<void> {
    const store = this.#stores.get(source) ?? { dueMs: 0 };
    if (performance.now() < store.dueMs) return;
    this.#stores.set(source, Object.assign(store, { dueMs: Number.POSITIVE_INFINITY }));
    store.reading = await measure().then(
      (space) => ({ source, ...(space && { totalBytes: space.totalBytes, freeBytes: space.freeBytes }) }),
      (error) => ({ source, problem: reasonOf(error).slice(0, 500) }),
    );
    store.dueMs =
      performance.now() + intervalsMs[source.startsWith("dir:") ? "dir" : store.reading.problem ? "failed" : "other"];
    this.#publish();
  }

  #publish(): void {
    const stores = [...this.#stores.values()].flatMap(({ reading }) => reading ?? []);
    if (stores.length > 0 || this.#notice !== undefined) this.#notice = { kind: "space", version: 1, stores };
    this.replicated.publish();
  }

  #measures(): ReadonlyMap<string, () => Promise<Space | undefined>> {
    const { pools, home, domains, records, policy } = this.#deps;
    const measures = new Map<string, () => Promise<Space | undefined>>();
    const recorded = [...domains.activeGuests()]
      .flatMap((guest) => records.get(guest) ?? [])
      .filter(({ disks }) => disks.some(({ shared }) => shared));
    if (recorded.length + pools.declared.size === 0) return measures;
    const host = diskHost(policy.resolveVolume);
    for (const { disks, xml } of recorded)
      for (const { source } of disks.filter(({ shared }) => shared)) {
        const { type, place = "" } = (source.type === "volume" ? host.resolveVolume?.(source.place) : source) ?? {};
        const mount = type === "file" ? locatePath(place, host)?.mount.point : undefined;
        if (mount !== undefined) measures.set(`dir:${mount}`, () => directorySpace(mount));
        if (source.protocol === "rbd")
          measures.set(`rbd:${place.replace(/\/[^/]*$/, "")}`, () => this.#cephSpace(xml, place));
      }
    for (const declared of pools.declared.values()) {
      const { pool } = declared;
      if (pool.type === "dir") measures.delete(`dir:${locatePath(pool.path, host)?.mount.point}`);
    }
    for (const declared of [...pools.declared.values()].filter(({ pool }) => isPoolHost(pool, home.self)))
      measures.set(poolSource(declared.pool), () => pools.space(declared));
    return measures;
  }

  /** Only the definition has the disk's user and secret. */
  async #cephSpace(xml: string, place: string): Promise<Space | undefined> {
    const { pools } = this.#deps;
    const parse = parseXml(xml);
    const disk = parse.ok ? guestDisks(parse.root).find((each) => each.place === place) : undefined;
    const volume = disk && pools.volumeAt(disk);
    return volume && pools.volumes(volume.pool).space();
  }
}
