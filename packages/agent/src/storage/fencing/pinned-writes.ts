/** Samples the writes of the pinned guests that a storage fence can hit, and reports broken ones to the protocol. */

import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import { isActive } from "@berth/model";
import {
  afterFence,
  afterSample,
  isExposed,
  isFailing,
  remedyOf,
  type WriteHistory,
} from "@berth/records/fenced-writes";
import { diskFenceOf } from "@berth/runtime/config/disk-fence";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { z } from "zod";
import type { HostContext } from "../../core/host-context.ts";
import { readJsonFile } from "../../core/json-file.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { Service } from "../../core/service.ts";
import type { StateRecordStore } from "../records/state-record-store.ts";
import type { StoreProber } from "../store-prober.ts";

interface Dependencies extends Pick<HostContext, "agent" | "home" | "clock" | "domains" | "ownership" | "eventLog"> {
  readonly bootId: string;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly records: Pick<StateRecordStore, "get">;
  readonly stores: Pick<StoreProber, "reachesStoresOf">;
}

interface Watch {
  /** Identifies the guest's process, with which the counts begin. */
  readonly process: string;
  history: WriteHistory;
  remedy?: ReturnType<typeof remedyOf>;
  triedMs?: number | undefined;
}

const time = z.number().optional();
const requestSchema = z.object({
  name: z.string(),
  done: z.number(),
  failed: z.number(),
  isStopped: z.boolean(),
  isExposed: z.boolean(),
  failures: z.object({ firstMs: z.number(), lastMs: z.number() }).optional(),
});
const watchSchema = z.object({
  process: z.string(),
  history: z.object({ inc: z.number(), fencedMs: time, sampledMs: time, requests: z.array(requestSchema) }),
});
const fileSchema = z.object({
  version: z.literal(1),
  bootId: z.string(),
  guests: z.array(z.tuple([z.string(), watchSchema])),
});

/** The samples of a healthy host only keep earlier errors from being blamed on a fence. */
const periodMs = { healthy: 30_000, exposed: 4_000 };
/** Each query of a blocked QEMU holds one of libvirtd's workers. */
const concurrency = 4;

const alarms = {
  pause: "keep failing while this host has no lease, as after a storage fence; pausing it until the lease is back",
  restart: "have failed since this host was fenced from its storage; restarting it to reopen its disks",
};

const problems = {
  leased: "its writes have failed since its host was fenced from the storage; it is restarted unless they recover",
  unleased: "its writes fail while its host has no lease, as after a storage fence; a restart needs the lease",
};

export class PinnedWrites implements Service {
  readonly tickMs = 2_000;
  readonly #deps: Dependencies;
  readonly #path: string;
  readonly #watches: Map<GuestId, Watch>;
  readonly #sampling = new Set<GuestId>();
  #hasChanged = false;
  #isStopped = false;

  constructor(dependencies: Dependencies) {
    const { agent, bootId } = dependencies;
    this.#deps = dependencies;
    this.#path = join(agent.runDir, "pinned-writes.json");
    const stored = readJsonFile(this.#path, fileSchema);
    this.#watches = new Map(stored?.bootId === bootId ? stored.guests : []);
  }

  /** The next owner of a guest whose store is lost fences this host, although this host keeps its lease. */
  onSurrendered(guests: readonly GuestId[]): void {
    if (guests.length === 0) return;
    for (const watch of this.#watches.values())
      watch.history = afterFence(watch.history, this.#deps.clock.now().bootMs);
  }

  /** Says why the writes of a guest fail, and what will happen to it. Undefined unless a fence may be the cause. */
  problemOf(guest: GuestId): string | undefined {
    const watch = this.#watches.get(guest);
    if (watch === undefined || watch.process !== this.#processOf(guest) || !isFailing(watch.history)) return undefined;
    return this.#deps.ownership.standing().leaseRemainingMs > 0 ? problems.leased : problems.unleased;
  }

  tick(): void {
    const { domains, ownership } = this.#deps;
    if (!domains.isReachable) return;
    for (const guest of this.#watches.keys()) if (!ownership.owns(guest)) this.#watches.delete(guest);
    for (const guest of domains.byName.keys()) if (this.#canBeFenced(guest)) this.#watch(guest);
    this.#save();
    this.#sampleDue();
  }

  stop(): void {
    this.#isStopped = true;
    this.#save();
  }

  /** Ceph's own fence is missing here, because it blocklists only the client of the guest that fails over. */
  #canBeFenced(guest: GuestId): boolean {
    const { agent, records } = this.#deps;
    const hasCommand = diskFenceOf(agent.diskFence) === "command";
    const hasFence = hasCommand || agent.scsiReservations || (agent.fencing?.devices.length ?? 0) > 0;
    // A command may also cut off storage that looks local.
    return hasFence && records.get(guest)?.disks.some(({ shared }) => shared || hasCommand) !== false;
  }

  #processOf(guest: GuestId): string | undefined {
    const { byName, uris } = this.#deps.domains;
    const domain = uris.get(guest)?.startsWith("qemu") ? byName.get(guest) : undefined;
    return domain && isActive(domain.state) && domain.state !== "unknown" ? `${domain.uuid} ${domain.run}` : undefined;
  }

  /** A guest stays watched if it loses its pin, because that does not repair its writes. */
  #watch(guest: GuestId): void {
    const { ownership, home, clock } = this.#deps;
    const [process, known] = [this.#processOf(guest), this.#watches.get(guest)];
    if (process === undefined || process === known?.process) return;
    if (known === undefined && ownership.guest(guest)?.pinnedTo !== home.self) return;
    const fresh = { inc: ownership.standing().inc, requests: [] };
    // The fence may still be in force after the restart.
    const history = known?.remedy === "restart" ? afterFence(fresh, clock.now().bootMs) : fresh;
    this.#watches.set(guest, { process, history });
    this.#hasChanged = true;
  }

  #sampleDue(): void {
    if (this.#isStopped || this.#watches.size === 0) return;
    const { bootMs } = this.#deps.clock.now();
    const { inc, leaseRemainingMs } = this.#deps.ownership.standing();
    for (const [guest, watch] of [...this.#watches].sort(([, a], [, b]) => (a.triedMs ?? 0) - (b.triedMs ?? 0))) {
      const isHealthy = leaseRemainingMs > 0 && inc === watch.history.inc && !isExposed(watch.history);
      const isDue = bootMs >= (watch.triedMs ?? 0) + (isHealthy ? periodMs.healthy : periodMs.exposed);
      if (this.#sampling.size >= concurrency) return;
      if (!isDue || this.#sampling.has(guest) || this.#processOf(guest) !== watch.process) continue;
      watch.triedMs = bootMs;
      this.#sampling.add(guest);
      void this.#sample(guest, watch).finally(() => {
        this.#sampling.delete(guest);
        this.#sampleDue();
      });
    }
  }

  /** A query that fails proves nothing about the writes, and is repeated. */
  async #sample(guest: GuestId, watch: Watch): Promise<void> {
    const { domains, ownership, clock, stores, eventLog, protocol } = this.#deps;
    const uri = domains.uris.get(guest) ?? "";
    const counts = await import("@berth/drivers/libvirt/write-counts")
      .then(({ writeCounts }) => writeCounts(uri, guest))
      .catch(() => undefined);
    if (counts === undefined || this.#isStopped || this.#processOf(guest) !== watch.process) return;
    const { inc, leaseRemainingMs } = ownership.standing();
    const reachesStorage = stores.reachesStoresOf(guest);
    const sample = { nowMs: clock.now().bootMs, inc, isLeased: leaseRemainingMs > 0, reachesStorage, counts };
    watch.history = afterSample(watch.history, sample);
    this.#hasChanged = true;
    const remedy = remedyOf(watch.history, sample);
    if (remedy !== undefined && remedy !== watch.remedy)
      eventLog.write({
        level: "alarm",
        code: "WRITES_FENCED",
        guest,
        text: `the writes of ${guest} ${alarms[remedy]}`,
      });
    watch.remedy = remedy;
    if (remedy !== undefined)
      protocol.handle({ kind: "guest-fault", guest, fault: remedy === "pause" ? "writes-failing" : "writes-fenced" });
  }

  #save(): void {
    if (!this.#hasChanged) return;
    try {
      writeFileAtomically(
        this.#path,
        JSON.stringify({ version: 1, bootId: this.#deps.bootId, guests: [...this.#watches] }),
      );
      this.#hasChanged = false;
    } catch {
      // The file serves only the next agent run, and the next tick writes it again.
    }
  }
}
