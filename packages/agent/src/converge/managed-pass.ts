/**
 * Convergence of the cloud guests that this host manages. Only one host manages a guest at a time, so the guest is
 * planned as on a standalone host, and every mutating call checks again that this host still manages it.
 *
 * Cloud APIs are slow, and an instance can take a minute to stop. Nothing else waits for that: work still in progress
 * after a short timeout is reported by the next convergence run.
 */

import { type GuestId, isFirstEpoch } from "@berth/claims";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import { RecentLaunches, tokenDirectoryOf } from "@berth/drivers/ec2/recent-launches";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import {
  type EnvironmentPromise,
  type GuestType,
  isCloudType,
  isManagedType,
  type Outcome,
  type Ownership,
} from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { managedGuestUuid } from "@berth/runtime/config/managed-place";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { HostContext } from "../core/host-context.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import { ConnectionCaches } from "./connection-caches.ts";
import { Pass } from "./pass.ts";
import type { PromiseReport } from "./pass-report.ts";
import { reportUnplanned } from "./promise-outcome.ts";

type Management = { readonly here: true } | { readonly here: false; readonly reason: string; readonly fault?: true };

interface Dependencies extends Pick<HostContext, "config" | "home" | "ownership"> {
  readonly hypervisors: Pick<HostHypervisors, "managed">;
  readonly openHypervisor?: HypervisorOpener;
}

/** How long a convergence run waits for the clouds. Most observations take less than 1 s. */
const waitMs = 5_000;

type Reports = ReadonlyMap<EnvironmentPromise, PromiseReport>;

export class ManagedPass {
  readonly #deps: Dependencies;
  readonly #connections: HypervisorConnections;
  readonly #caches: ConnectionCaches;
  readonly #end = new AbortController();
  readonly #prepared = new Set<GuestType>();
  /** The epoch of the claim under which this host last managed each cloud guest. */
  readonly #epochs = new Map<GuestId, number>();
  #running: Promise<void> | undefined;
  #inProgress: ReadonlySet<EnvironmentPromise> = new Set();
  #next: readonly EnvironmentPromise[] | undefined;
  #last: ReadonlyMap<string, PromiseReport> = new Map();

  constructor(dependencies: Dependencies) {
    const { config, openHypervisor: open } = dependencies;
    this.#deps = dependencies;
    this.#connections = new HypervisorConnections({ config, ...(open !== undefined && { open }) });
    this.#caches = new ConnectionCaches(config);
  }

  /**
   * Loads the cloud drivers; call it as soon as policy names a type. Loading blocks this thread for half a second,
   * which a host can afford before it holds a lease but not during a failover. No request is sent yet, and errors are
   * reported by the convergence run.
   */
  async prepare(types: readonly GuestType[]): Promise<void> {
    const managed = types.filter((type) => isManagedType(type) && !this.#prepared.has(type));
    for (const type of managed) this.#prepared.add(type);
    await Promise.allSettled(managed.map(async (type) => this.#connections.get(this.#connections.uriOf(type))));
  }

  async run(promises: readonly EnvironmentPromise[]): Promise<Reports> {
    const managementOf = this.#management();
    // A vSphere switch belongs to no guest and creating it is idempotent, so every host with the class manages it.
    const managed = promises.map((promise): [EnvironmentPromise, Management] => [
      promise,
      promise.kind === "network" ? { here: true } : managementOf(promise.name),
    ]);
    const own = managed.flatMap(([promise, { here }]) => (here ? [promise] : []));
    if (own.length > 0 && !this.#end.signal.aborted) {
      if (this.#running !== undefined && own.some((promise) => !this.#inProgress.has(promise))) this.#next = own;
      this.#running ??= this.#runAll(own).finally(() => {
        this.#running = undefined;
      });
      await settledWithin(waitMs, this.#running);
    }
    return new Map(managed.map(([promise, management]) => [promise, this.#report(promise, management)]));
  }

  /** Stops converging. Operations already submitted to a cloud continue there. */
  async close(): Promise<void> {
    this.#end.abort();
    await this.#running;
    await this.#connections.close();
  }

  /** Runs until no work is queued, so that a newly managed guest does not wait for the next scheduled run. */
  async #runAll(first: readonly EnvironmentPromise[]): Promise<void> {
    let promises: readonly EnvironmentPromise[] | undefined = first;
    while (promises !== undefined && !this.#end.signal.aborted) {
      this.#next = undefined;
      this.#inProgress = new Set(promises);
      await this.#runNow(promises);
      promises = this.#next;
    }
  }

  async #runNow(promises: readonly EnvironmentPromise[]): Promise<void> {
    const { config } = this.#deps;
    const unrecorded = await this.#recordTakeovers(promises);
    const pass = new Pass(
      { config, connections: this.#connections, caches: this.#caches },
      {
        dryRun: false,
        explain: false,
        onEvent: () => {},
        signal: this.#end.signal,
        ownership: (all) => new Map(all.map(({ name }): [string, Ownership] => [name, { kind: "sole" }])),
        mayBegin: (step) => {
          if (!("domain" in step)) return;
          this.#requireManagement(step.domain);
          if (step.kind === "start-domain" && unrecorded.has(step.domain)) throw unrecorded.get(step.domain);
        },
      },
    );
    const reports = await pass.run(promises);
    this.#last = new Map([...reports.values()].map((report) => [`${report.kind} ${report.name}`, report]));
  }

  /** Another host may just have launched these guests. Returns the error for each failover that was not recorded. */
  async #recordTakeovers(promises: readonly EnvironmentPromise[]): Promise<ReadonlyMap<GuestId, unknown>> {
    const { config, ownership } = this.#deps;
    const launches = new RecentLaunches(tokenDirectoryOf(config));
    const unrecorded = new Map<GuestId, unknown>();
    for (const { name } of promises.filter(({ type }) => isCloudType(type))) {
      const view = ownership.guest(name);
      if (view?.owned !== true || view.claim === undefined) continue;
      const { epoch } = view.claim;
      const last = this.#epochs.get(name) ?? 0;
      try {
        // Each change of ownership increments the epoch, so these epochs rule out an intervening owner.
        if (!isFirstEpoch(epoch) && ![last, last + 1].includes(epoch)) await launches.recordTakeover(name);
        this.#epochs.set(name, epoch);
      } catch (error) {
        unrecorded.set(name, error);
      }
    }
    return unrecorded;
  }

  /** Managing a guest requires its claim, a lease, and that no other host expects it in another cloud or region. */
  #management(): (guest: GuestId) => Management {
    const { ownership, config, home, hypervisors } = this.#deps;
    const isLeased = ownership.standing().leaseRemainingMs > 0;
    const others = ownership.gossip().flatMap(({ entry: { body, origin } }) => {
      return origin !== home.self && body?.kind === "guest" && body.uuid !== "" ? [{ ...body, origin }] : [];
    });
    const reports = Map.groupBy(others, ({ guest }) => guest);
    return (guest) => {
      const view = ownership.guest(guest);
      if (view?.owned !== true || !hypervisors.managed.manages(guest) || !isLeased) {
        const owner = view?.claim?.owner ?? home.self;
        const reason = owner === home.self ? (view?.reason ?? "no host manages it yet") : `${owner} manages it`;
        return { here: false, reason };
      }
      const uuid = managedGuestUuid(guest, config);
      const other = reports.get(guest)?.find((report) => report.uuid !== uuid);
      if (other === undefined) return { here: true };
      const reason = `${other.origin} expects it in a different cloud or region than this host: give both the same uris, clouds and identity_seed`;
      return { here: false, fault: true, reason };
    };
  }

  /** Checked before each step, because the preceding work may have outlasted the lease. */
  #requireManagement(guest: GuestId): void {
    const management = this.#management()(guest);
    if (!management.here) throw new AgentError("ABORTED", `${guest} is no longer managed here: ${management.reason}`);
  }

  #report(promise: EnvironmentPromise, management: Management): PromiseReport {
    if (!management.here) return plain(promise, management.fault === true ? "failed" : "kept", management.reason);
    const last = this.#last.get(`${promise.kind} ${promise.name}`);
    if (this.#running === undefined && last !== undefined) {
      return last.reason === "" ? { ...last, reason: promise.kind === "guest" ? "this host manages it" : "" } : last;
    }
    if (last?.failure?.code === "STATE_UNKNOWN") return last;
    return plain(promise, last?.outcome ?? "skipped", "waiting for the cloud's response");
  }
}

function plain(promise: EnvironmentPromise, outcome: Outcome, reason: string): PromiseReport {
  return { ...reportUnplanned(promise, "skipped", reason), outcome };
}
