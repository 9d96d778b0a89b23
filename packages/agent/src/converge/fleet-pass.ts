/**
 * Convergence in a fleet: networks, disks, definitions, pending changes and undefining. Only the ownership protocol
 * controls power, so the plan is checked as a whole and then executed without its steps that start, stop, suspend or
 * resume a guest.
 */

import { join } from "node:path";
import { type GuestId, type GuestView, type HostView, isFirstEpoch } from "@berth/claims";
import type { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { guestHold } from "@berth/fleet/membership/holds";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import { type EnvironmentPromise, hypervisorOf, isManagedType, type Ownership } from "@berth/model";
import { defaultPlannerSettings, type PromisePlan, type Step, volumePath } from "@berth/planner";
import { dependenciesOf } from "@berth/policy";
import { hasNeverRun } from "@berth/records/start/first-start";
import type { StartCheck } from "@berth/records/start/start-check";
import { AgentError } from "@berth/runtime/agent-error";
import type { HostContext } from "../core/host-context.ts";
import { ConnectionCaches } from "./connection-caches.ts";
import { DiskClaims, type DiskClaimsDependencies } from "./disk-claims.ts";
import type { ManagedPass } from "./managed-pass.ts";
import { networksInUse } from "./networks-in-use.ts";
import { Pass } from "./pass.ts";
import { awaitedDiskTag, countOutcomes, type PassReport, type PromiseReport } from "./pass-report.ts";
import { PromiseLocks } from "./promise-locks.ts";
import { reportUnplanned } from "./promise-outcome.ts";
import { PromiseRounds } from "./promise-rounds.ts";
import { changeEvent } from "./reverts.ts";

interface Dependencies extends Pick<HostContext, "domains" | "eventLog">, DiskClaimsDependencies {
  readonly ownership: Pick<HostContext["ownership"], "view" | "guest" | "owns">;
  readonly hypervisors: DiskClaimsDependencies["hypervisors"] & { readonly connections: HypervisorConnections };
  readonly startCheck: Pick<
    StartCheck,
    "addedDiskObstacle" | "recordOf" | "waiver" | "awaitsRestore" | "isSuccessor" | "identified"
  >;
  /** Converges managed guests, which run in a cloud and not on a host. */
  readonly managed: Pick<ManagedPass, "run">;
}

const powerSteps: ReadonlySet<Step["kind"]> = new Set([
  "start-domain",
  "resume-domain",
  "wake-domain",
  "suspend-domain",
  "shutdown-domain",
  "destroy-domain",
]);

interface PreparedBatch {
  readonly guests: Set<GuestId>;
  readonly reports: Promise<ReadonlyMap<GuestId, PromiseReport>>;
}

export class FleetPass {
  readonly #deps: Dependencies;
  readonly #locks: PromiseLocks;
  readonly #diskClaims: DiskClaims;
  readonly #caches: ConnectionCaches;
  /** Separate caches for `prepare`: a plan for a few guests would evict the entries of all the others. */
  readonly #preparedCaches: ConnectionCaches;
  #waiting: PreparedBatch | undefined;
  #preparing: Promise<void> = Promise.resolve();

  constructor(dependencies: Dependencies) {
    const path = join(dependencies.config.stateDir, "promise-locks.json");
    this.#deps = dependencies;
    this.#diskClaims = new DiskClaims(dependencies);
    this.#caches = new ConnectionCaches(dependencies.config);
    this.#preparedCaches = new ConnectionCaches(dependencies.config);
    this.#locks = new PromiseLocks(path, () => Math.floor(Date.now() / 1000));
  }

  async run(): Promise<PassReport> {
    const policy = this.#deps.policy.inForce;
    const startedAt = new Date();
    const began = performance.now();
    const view = this.#deps.ownership.view();
    const views = new Map(view.guests.map((guest) => [guest.guest, guest]));
    const ownership = (name: GuestId) => this.#ownershipOf(views.get(name), view.leaseRemainingMs);
    const inUse = await networksInUse(policy.promises, this.#deps.hypervisors.connections);
    const { domains = [], networks = [] } = this.#deps.domains.observation?.what ?? {};
    const defined = new Set([...domains, ...networks].map(({ uuid }) => uuid));
    for (const { applied } of [this.#caches, this.#preparedCaches]) applied.retain(defined);
    const pass = this.#pass(this.#caches, ownership, this.#networksLast(inUse));
    const rounds = new PromiseRounds(
      { run: (ready) => this.#runUnheld(pass, ready, view) },
      this.#locks,
      this.#awaited(policy),
    );
    await rounds.run(policy.promises);
    // Another host applies only changes to the recorded policy, so that must be there, and must show a withheld disk.
    for (const { name, pending } of rounds.reports) {
      const record = views.get(name)?.owned === true ? this.#deps.records.get(name) : undefined;
      const lacksPolicy = record !== undefined && record.policy === undefined && record.disks.length > 0;
      if (lacksPolicy || pending.some(({ tag }) => tag === awaitedDiskTag)) this.#deps.recorder.onPolicyApplied(name);
    }
    await this.#diskClaims.reportReleases(view.guests);
    const promises = rounds.reports.map((report) => withReason(report, views.get(report.name)));
    return {
      startedAt: startedAt.toISOString(),
      durationSeconds: (performance.now() - began) / 1000,
      dryRun: false,
      interrupted: false,
      diagnostics: policy.diagnostics,
      reports: [],
      promises,
      hypervisors: pass.hypervisors,
      counts: countOutcomes(promises),
    };
  }

  #ownershipOf(known: GuestView | undefined, leaseRemainingMs: number): Ownership {
    if (known === undefined) return { kind: "elsewhere", reason: "its claim is not known yet" };
    const { guest, claim, owned, reason, record } = known;
    // Policy is applied on top of the recorded definition, so that definition must be restored first.
    if (owned && !this.#deps.startCheck.awaitsRestore(guest, record?.version) && !this.#isUndefinedAtHome(guest))
      return this.#holds(guest, claim?.epoch ?? 0, leaseRemainingMs);
    const owner = owned ? undefined : (claim?.owner ?? undefined);
    return { kind: "elsewhere", reason, ...(owner === undefined ? {} : { owner }) };
  }

  /** Whether a deletion has removed the recorded definition, which only a start brings back after a rollback. */
  #isUndefinedAtHome(guest: GuestId): boolean {
    const { startCheck, domains } = this.#deps;
    return !domains.byName.has(guest) && startCheck.recordOf(guest)?.extension?.off !== undefined;
  }

  #holds(guest: GuestId, epoch: number, validUntilMs: number): Ownership {
    const { startCheck } = this.#deps;
    const hasRun =
      (epoch > 0 && !isFirstEpoch(epoch) && !this.#isNew(guest)) || (startCheck.recordOf(guest)?.disks.length ?? 0) > 0;
    return { kind: "holds", epoch, validUntilMs, mayHaveData: hasRun && startCheck.waiver(guest) === undefined };
  }

  #isNew(guest: GuestId): boolean {
    const { startCheck, policy, ownership } = this.#deps;
    return (
      startCheck.isSuccessor(guest) ||
      hasNeverRun(policy.guests.get(guest), ownership.guest(guest), startCheck.recordOf(guest))
    );
  }

  /** A run waits only for dependencies that it can fulfill on this host; the ownership protocol orders guest starts. */
  #awaited({ promises }: PolicyInForce): (promise: EnvironmentPromise) => readonly string[] {
    const isOurs = ({ kind, type, name }: EnvironmentPromise) =>
      kind === "network" || (isManagedType(type) && this.#deps.ownership.owns(name));
    const relevant = dependenciesOf(promises).filter(
      ({ on, isCircle }) => !isCircle && on.length > 0 && on.every(isOurs),
    );
    const byPromise = Map.groupBy(relevant, ({ promise }) => promise);
    return (promise) => byPromise.get(promise)?.map(({ handle }) => handle) ?? [];
  }

  /** Skips held guests: during a hold, their disks and definitions are left to the operator. */
  async #runUnheld(pass: Pass, promises: readonly EnvironmentPromise[], view: HostView) {
    const held = promises.filter((promise) => isGuest(promise) && guestHold(view, promise.name) !== undefined);
    const reports = new Map(
      await this.#runEach(
        pass,
        promises.filter((promise) => !held.includes(promise)),
      ),
    );
    for (const promise of held) reports.set(promise, reportUnplanned(promise, "skipped", "it is held"));
    return reports;
  }

  async #runEach(pass: Pass, promises: readonly EnvironmentPromise[]) {
    const managed = promises.filter(({ type }) => isManagedType(hypervisorOf(type)));
    if (managed.length === 0) return pass.run(promises);
    const local = promises.filter(({ type }) => !isManagedType(hypervisorOf(type)));
    const [here, there] = await Promise.all([pass.run(local), this.#deps.managed.run(managed)]);
    return new Map([...here, ...there]);
  }

  /** Requests that arrive during a batch form the next batch. @throws AgentError OPERATION_FAILED with the reason */
  async prepare(guest: GuestId): Promise<void> {
    this.#waiting ??= this.#nextBatch();
    const { guests, reports } = this.#waiting;
    guests.add(guest);
    const report = (await reports).get(guest);
    if (report?.outcome === "failed" || report?.outcome === "denied")
      throw new AgentError("OPERATION_FAILED", report.reason);
    const [xml] = report?.steps.flatMap(({ step }) => (step.kind === "define-domain" ? step.xml : [])) ?? [];
    const obstacle = await this.#diskClaims.beforeStart(guest, xml);
    if (obstacle !== undefined) throw new AgentError("OPERATION_FAILED", obstacle);
    // The guest can run without a pool.
    if (report?.outcome === "repaired" && this.#isNew(guest)) await this.#addToPool(guest).catch(() => {});
  }

  /** Puts a disk that `berth new` has created into a storage pool, through which a larger `env_disk` grows it. */
  async #addToPool(domain: GuestId): Promise<void> {
    const { config, policy, hypervisors } = this.#deps;
    const promise = policy.promises.get(domain);
    const path = promise && volumePath(promise, { ...defaultPlannerSettings, volumeDirectory: config.volumeDir });
    if (promise?.type !== "kvm" || path === undefined) return;
    const hypervisor = await hypervisors.connections.get(hypervisors.connections.uriOf(promise.type));
    if ((await hypervisor.existingVolumes([path])).has(path))
      await hypervisor.perform({ kind: "create-volume", domain, path, tag: "live", reason: "it is in no pool" });
  }

  #nextBatch(): PreparedBatch {
    const guests = new Set<GuestId>();
    const reports = this.#preparing.then(async () => {
      this.#waiting = undefined;
      return this.#prepareAll(guests);
    });
    this.#preparing = reports.then(
      () => undefined,
      () => undefined,
    );
    return { guests, reports };
  }

  async #prepareAll(guests: ReadonlySet<GuestId>): Promise<ReadonlyMap<GuestId, PromiseReport>> {
    const { promises } = this.#deps.policy.inForce;
    const wanted = promises.filter(({ kind, name }) => kind === "guest" && guests.has(name));
    const types = new Set(wanted.map(({ type }) => hypervisorOf(type)));
    const networks = promises.filter(({ kind, type }) => kind === "network" && types.has(hypervisorOf(type)));
    const ownership = (name: GuestId): Ownership =>
      guests.has(name)
        ? this.#holds(name, this.#deps.ownership.guest(name)?.claim?.epoch ?? 0, 0)
        : { kind: "elsewhere", reason: "not part of this request" };
    // A start only needs networks to come up. Stopping or deleting a network is left to the full convergence run, which
    // checks for attached guests.
    const pass = this.#pass(this.#preparedCaches, ownership, (item) =>
      item.promise.kind === "network" && item.goal !== "active" ? { ...item, steps: [] } : this.#withoutPower(item),
    );
    const reports = await pass.run([...networks, ...wanted.map((each) => this.#deps.startCheck.identified(each))]);
    return new Map([...reports.values()].filter(({ kind }) => kind === "guest").map((report) => [report.name, report]));
  }

  #pass(
    caches: ConnectionCaches,
    ownership: (guest: GuestId) => Ownership,
    restrict: (item: PromisePlan) => PromisePlan,
  ): Pass {
    const { config, hypervisors } = this.#deps;
    return new Pass(
      { config, connections: hypervisors.connections, caches },
      {
        dryRun: false,
        explain: false,
        onEvent: (event) =>
          void changeEvent(event, (guest) => hypervisors.of(guest)).then(
            (entry) => entry && this.#deps.eventLog.write(entry),
          ),
        pollOptions: { skipMonitor: true },
        ownership: (promises) => new Map(promises.filter(isGuest).map(({ name }) => [name, ownership(name)])),
        restrict,
        diskObstacle: (guest, disk, xml) => this.#diskClaims.beforeAttach(guest, disk, xml),
        resolveVolume: this.#deps.policy.resolveVolume,
      },
    );
  }

  /**
   * Defers the removal of networks that are in use. The plan stops guests before their network, but in a fleet the
   * protocol stops them after this convergence run. A network promised to be down therefore waits while any guest has
   * yet to stop, and a network to be deleted waits for all attached guests.
   *
   * @param inUse describes what is attached to each network that is to be stopped or deleted
   */
  #networksLast(inUse: ReadonlyMap<EnvironmentPromise, string>): (item: PromisePlan) => PromisePlan {
    let stopping = false;
    return (item) => {
      const { promise, stage, steps, here } = item;
      if (promise.kind === "guest") {
        stopping ||= stage === 1 && steps.some(({ kind }) => powerSteps.has(kind));
        return this.#withoutPower(item);
      }
      const what = inUse.get(promise);
      if (what === undefined || steps.length === 0 || !(stopping || promise.state === "delete")) return item;
      const wanted = `${here} wanted, ${what}`;
      const pending = { what: wanted, why: "guests that have not left yet would lose it", tag: "network cut" } as const;
      return { ...item, steps: [], pending: [pending] };
    };
  }

  /** A guest is undefined only if it is already off and this host has released its claim. */
  #withoutPower(item: PromisePlan): PromisePlan {
    const isOff = item.steps.every(({ kind }) => !powerSteps.has(kind));
    const mayUndefine = isOff && !this.#deps.ownership.owns(item.promise.name);
    const steps = item.steps.filter(({ kind }) => !powerSteps.has(kind) && (kind !== "undefine-domain" || mayUndefine));
    return steps.length === item.steps.length ? item : { ...item, steps };
  }
}

function isGuest({ kind }: EnvironmentPromise): boolean {
  return kind === "guest";
}

/** A guest that should run but does not is reported as failed, even if convergence cannot repair it. */
function withReason(report: PromiseReport, view: GuestView | undefined): PromiseReport {
  const problem = report.kind === "guest" && report.outcome === "kept" ? view?.trouble : undefined;
  if (problem !== undefined) return { ...report, outcome: "failed", reason: problem };
  const needsNone = report.kind === "network" || report.reason !== "" || view === undefined;
  return needsNone ? report : { ...report, reason: view.reason };
}
