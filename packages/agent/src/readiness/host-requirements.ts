import type { GuestId } from "@berth/claims";
import { isFirstEpoch, versionHost } from "@berth/claims";
import { driverOf } from "@berth/drivers/driver-table";
import type { HostFit, Requirement } from "@berth/drivers/host-fit";
import { originalOf } from "@berth/host-policy/unchanged-promises";
import type { GuestPromise } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import type { CheckGroup, RequirementPorts } from "@berth/records/readiness/readiness-check";
import type { Shortfall } from "@berth/records/readiness/verdict";
import { hasNeverRun } from "@berth/records/start/first-start";
import type { StartCheck } from "@berth/records/start/start-check";
import type { Task } from "@berth/records/task";
import { uriOf } from "@berth/runtime/config/berth-config";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { type DiskHost, diskHost, isRemoteMount, locatePath } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import { taskOf } from "../core/tasks.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import { guestRequirements, type StartBasis } from "./guest-requirements.ts";

interface Dependencies extends Pick<HostContext, "config" | "home" | "policy" | "domains"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly hypervisors: Pick<HostHypervisors, "of">;
  readonly startCheck: Pick<StartCheck, "recordOf" | "recordToStart" | "waiver" | "isSuccessor" | "leftovers">;
  readonly policyService: { refreshPools(): Promise<void> };
}

interface Subject {
  readonly basis: StartBasis;
  readonly requirements: readonly Requirement[];
  /** Grouping key: the network mounts that the guest's check may wait for, and whether it needs the storage pools. */
  readonly waitsFor: string;
  /** The mount table from which `waitsFor` was derived. */
  readonly mounts: string;
}

const pools = "\0pools";

/** Compares what the guests' definitions require with what this host's hypervisors and storage offer. */
export class HostRequirements implements RequirementPorts {
  readonly #deps: Dependencies;
  /** Cache per promise, so that a definition is parsed again only when its basis has changed. */
  readonly #subjects = new WeakMap<GuestPromise, Subject>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Whether the guest's driver has a readiness check. Without one the guest is always ready. */
  applies({ type }: GuestPromise): boolean {
    const { fit } = driverOf(type, this.#deps.config);
    return fit?.applies(uriOf(type, this.#deps.config) ?? "") === true;
  }

  hypervisorOf(guest: GuestId): string | undefined {
    return this.#deps.policy.promises.get(guest)?.type;
  }

  *groupsOf(guests: readonly GuestId[]): Task<readonly CheckGroup[]> {
    const { policy, policyService } = this.#deps;
    const promises = guests.flatMap((guest) => policy.promises.get(guest) ?? []);
    const { fit, subjects } = yield* taskOf(() => this.#prepare(promises));
    return [...Map.groupBy(subjects, ({ waitsFor }) => waitsFor)].map(([waitsFor, group]) => ({
      guests: group.map(({ basis }) => basis.promise.name),
      ...(waitsFor.includes(pools) && { refresh: () => taskOf(() => policyService.refreshPools()) }),
      shortfalls: () => taskOf(() => this.#shortfalls(fit, group)),
    }));
  }

  async #prepare(promises: readonly GuestPromise[]): Promise<{ fit: HostFit; subjects: readonly Subject[] }> {
    const { config, domains, hypervisors, startCheck, ownership } = this.#deps;
    const [{ name: first, type }] = promises as [GuestPromise];
    const fit = (await driverOf(type, config).fit?.open(uriOf(type, config) ?? "")) as HostFit;
    const defined = promises
      .map(({ name }) => name)
      .filter(
        (name) =>
          domains.byName.has(name) &&
          startCheck.recordOf(name)?.applied !== false &&
          startCheck.leftovers(name).superseded.length === 0,
      );
    const own = defined.length === 0 ? undefined : await (await hypervisors.of(first)).domainXml(defined, "inactive");
    const [settings, host] = [{ ...defaultPlannerSettings, volumeDirectory: config.volumeDir }, diskHost()];
    const mounts = host.mounts.map(({ id, point }) => id + point).join();
    const subjects = await mapInSlices(promises, (promise) => {
      const view = ownership.guest(promise.name);
      const epoch = view?.claim?.epoch ?? 0;
      return this.#subject(fit, host, mounts, {
        promise: originalOf(promise),
        record: startCheck.recordToStart(promise.name),
        ownXml: own?.texts.get(promise.name),
        hasRunHere: startCheck.recordOf(promise.name)?.host === versionHost(this.#deps.home.self),
        isWaived: startCheck.waiver(promise.name) !== undefined,
        mayHaveRun:
          epoch > 0 &&
          !(view?.owned === true && isFirstEpoch(epoch)) &&
          !startCheck.isSuccessor(promise.name) &&
          !hasNeverRun(this.#deps.policy.guests.get(promise.name), view, startCheck.recordOf(promise.name)),
        volumePath: volumePath(promise, settings),
      });
    });
    return { fit, subjects };
  }

  #subject(fit: HostFit, host: DiskHost, mounts: string, basis: StartBasis): Subject {
    const known = this.#subjects.get(basis.promise);
    const keys = Object.keys(basis) as (keyof StartBasis)[];
    if (known?.mounts === mounts && keys.every((key) => known.basis[key] === basis[key])) return known;
    const requirements = guestRequirements(basis, fit);
    const paths = [
      ...requirements.flatMap((each) => (each.kind === "path" ? each.path : each.kind === "volume" ? pools : [])),
      ...(basis.record?.disks ?? []).map(({ source }) => (source.type === "volume" ? pools : source.place)),
    ];
    const slow = paths.flatMap((path) => {
      const mount = path.startsWith("/") ? locatePath(path, host)?.mount : undefined;
      return path === pools ? pools : mount !== undefined && isRemoteMount(mount) ? mount.point : [];
    });
    const subject = { basis, requirements, mounts, waitsFor: [...new Set(slow)].sort().join("\n") };
    this.#subjects.set(basis.promise, subject);
    return subject;
  }

  async #shortfalls(fit: HostFit, subjects: readonly Subject[]): Promise<ReadonlyMap<GuestId, readonly Shortfall[]>> {
    const all = subjects.flatMap(({ requirements }) => requirements);
    if (all.length === 0) return new Map();
    const disks = diskHost(this.#deps.policy.resolveVolume);
    const unmet = await fit.shortfalls(all, { disks, promisedNetworks: this.#promisedNetworks() });
    const shortfallOf = (each: Requirement): Shortfall[] => {
      const shortfall = unmet.get(each);
      const source = each.kind === "path" ? each.path : each.kind === "volume" ? each.volume : undefined;
      return shortfall === undefined ? [] : [{ ...shortfall, source, disk: "disk" in each ? each.disk : undefined }];
    };
    return new Map(subjects.map(({ basis, requirements }) => [basis.promise.name, requirements.flatMap(shortfallOf)]));
  }

  #promisedNetworks(): ReadonlySet<string> {
    const started = this.#deps.policy.inForce.promises.filter(
      ({ kind, hostHolds, state, action }) =>
        kind === "network" && hostHolds && action.policy === "fix" && (state === "create" || state === "running"),
    );
    return new Set(started.map(({ name }) => name));
  }
}
