import type { GuestId, StartObstacle } from "@berth/claims";
import { driverOf } from "@berth/drivers/driver-table";
import type { HostFit, Requirement } from "@berth/drivers/host-fit";
import { type GuestPromise, isActive } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import type { StartCheck } from "@berth/records/start/start-check";
import { uriOf } from "@berth/runtime/config/berth-config";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { type DiskHost, diskHost, isRemoteMount, locatePath } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import { promiseOf } from "../core/tasks.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import type { ReplicaController } from "../storage/replica-controller.ts";
import { guestRequirements, type StartBasis } from "./guest-requirements.ts";
import { obstacleOf } from "./verdict.ts";

export interface CheckDependencies extends Pick<HostContext, "config" | "policy" | "domains"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly hypervisors: Pick<HostHypervisors, "of">;
  readonly startCheck: Pick<StartCheck, "recordOf" | "waiver" | "dataObstacles">;
  readonly replicas: Pick<ReplicaController, "obstacles">;
  readonly policyService: { refreshPools(): Promise<void> };
}

/** Undefined means that the guest could start here. A guest is absent if the hypervisor did not respond. */
export type Verdicts = ReadonlyMap<GuestId, StartObstacle | undefined>;

interface Subject {
  readonly basis: StartBasis;
  readonly requirements: readonly Requirement[];
  /** Grouping key: the network mounts that the guest's check may wait for, and whether it needs the storage pools. */
  readonly waitsFor: string;
}

const pools = "\0pools";

export class ReadinessCheck {
  readonly #deps: CheckDependencies;
  /** Cache per promise, so that a definition is parsed again only when its basis has changed. */
  readonly #subjects = new WeakMap<GuestPromise, Subject>();

  constructor(dependencies: CheckDependencies) {
    this.#deps = dependencies;
  }

  /** Whether the guest's driver has a readiness check. Without one the guest is always ready. */
  applies({ type }: GuestPromise): boolean {
    const { fit } = driverOf(type, this.#deps.config);
    return fit?.applies(uriOf(type, this.#deps.config) ?? "") === true;
  }

  /** Reports the results in groups, so that a hung mount delays only the guests on it. Never rejects. */
  async run(guests: readonly GuestId[], report: (guests: readonly GuestId[], verdicts: Verdicts) => void) {
    const { policy, domains } = this.#deps;
    const runsHere = (guest: GuestId) => isActive(domains.byName.get(guest)?.state ?? "shutoff");
    const running = guests.filter((guest) => runsHere(guest) || !policy.promises.has(guest));
    if (running.length > 0) report(running, new Map(running.map((guest) => [guest, undefined])));
    const promises = guests.flatMap((guest) => (!runsHere(guest) && policy.promises.get(guest)) || []);
    const attempt = (names: readonly GuestId[], work: Promise<void>) => work.catch(() => report(names, new Map()));
    const checkType = async (ofType: readonly GuestPromise[]) => {
      const { fit, subjects } = await this.#prepare(ofType);
      const groups = [...Map.groupBy(subjects, ({ waitsFor }) => waitsFor).values()];
      await Promise.all(
        groups.map((group) => {
          const names = group.map(({ basis }) => basis.promise.name);
          const checked = this.#check(fit, group).then((verdicts) => report(names, verdicts));
          return attempt(names, checked);
        }),
      );
    };
    const types = [...Map.groupBy(promises, ({ type }) => type).values()];
    await Promise.all(
      types.map((ofType) =>
        attempt(
          ofType.map(({ name }) => name),
          checkType(ofType),
        ),
      ),
    );
  }

  async #prepare(promises: readonly GuestPromise[]): Promise<{ fit: HostFit; subjects: readonly Subject[] }> {
    const { config, domains, hypervisors, startCheck, ownership } = this.#deps;
    const [{ name: first, type }] = promises as [GuestPromise];
    const fit = (await driverOf(type, config).fit?.open(uriOf(type, config) ?? "")) as HostFit;
    const defined = promises
      .map(({ name }) => name)
      .filter((name) => domains.byName.has(name) && startCheck.recordOf(name)?.applied !== false);
    const own = defined.length === 0 ? undefined : await (await hypervisors.of(first)).domainXml(defined, "inactive");
    const [settings, host] = [{ ...defaultPlannerSettings, volumeDirectory: config.volumeDir }, diskHost()];
    const subjects = await mapInSlices(promises, (promise) => {
      const view = ownership.guest(promise.name);
      return this.#subject(fit, host, {
        promise,
        record: startCheck.recordOf(promise.name),
        ownXml: own?.texts.get(promise.name),
        isWaived: startCheck.waiver(promise.name) !== undefined,
        mayHaveRun: (view?.claim?.epoch ?? 0) > (view?.owned === true ? 1 : 0),
        volumePath: volumePath(promise, settings),
      });
    });
    return { fit, subjects };
  }

  #subject(fit: HostFit, host: DiskHost, basis: StartBasis): Subject {
    const known = this.#subjects.get(basis.promise);
    const keys = Object.keys(basis) as (keyof StartBasis)[];
    if (known !== undefined && keys.every((key) => known.basis[key] === basis[key])) return known;
    const requirements = guestRequirements(basis, fit);
    const paths = [
      ...requirements.flatMap((each) => (each.kind === "path" ? each.path : each.kind === "volume" ? pools : [])),
      ...(basis.record?.disks ?? []).map(({ source }) => (source.type === "volume" ? pools : source.place)),
    ];
    const slow = paths.flatMap((path) => {
      const mount = path.startsWith("/") ? locatePath(path, host)?.mount : undefined;
      return path === pools ? pools : mount !== undefined && isRemoteMount(mount) ? mount.point : [];
    });
    const subject = { basis, requirements, waitsFor: [...new Set(slow)].sort().join("\n") };
    this.#subjects.set(basis.promise, subject);
    return subject;
  }

  async #check(fit: HostFit, subjects: readonly Subject[]): Promise<Verdicts> {
    const { policy, policyService, startCheck } = this.#deps;
    if (subjects[0]?.waitsFor.includes(pools)) await policyService.refreshPools();
    const context = { disks: diskHost(policy.resolveVolume), promisedNetworks: this.#promisedNetworks() };
    const all = subjects.flatMap(({ requirements }) => requirements);
    const [stale, data, unmet] = await Promise.all([
      this.#deps.replicas.obstacles(subjects.map(({ basis }) => basis.promise.name)),
      promiseOf(startCheck.dataObstacles(subjects.map(({ basis }) => basis.promise.name))),
      all.length === 0 ? undefined : fit.shortfalls(all, context),
    ]);
    return new Map(
      subjects.map(({ basis: { promise, record }, requirements }) => {
        const why = stale.get(promise.name);
        if (why !== undefined) return [promise.name, { guest: promise.name, why }];
        const shortfalls = requirements.flatMap((each) => {
          const shortfall = unmet?.get(each);
          return shortfall === undefined ? [] : [[each, shortfall] as const];
        });
        return [promise.name, obstacleOf({ guest: promise.name, record, data: data.get(promise.name), shortfalls })];
      }),
    );
  }

  #promisedNetworks(): ReadonlySet<string> {
    const started = this.#deps.policy.inForce.promises.filter(
      ({ kind, hostHolds, state, action }) =>
        kind === "network" && hostHolds && action.policy === "fix" && (state === "create" || state === "running"),
    );
    return new Set(started.map(({ name }) => name));
  }
}
