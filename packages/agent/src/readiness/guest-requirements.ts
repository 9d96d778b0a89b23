/** Which definition a guest would start from on this host, and what that needs. Pure; it mirrors `converge/start-preparer.ts`. */
import type { HostFit, Requirement } from "@berth/drivers/host-fit";
import type { GuestPromise } from "@berth/model";
import type { StateRecord } from "@berth/p2p/state-record";
import { canBeBuilt, defaultPlannerSettings, statedText } from "@berth/planner";

export interface StartBasis {
  readonly promise: GuestPromise;
  readonly record: StateRecord | undefined;
  /** This hypervisor's definition, unless a record would replace it. */
  readonly ownXml: string | undefined;
  /** The guest may start on other data than it last wrote. */
  readonly isWaived: boolean;
  /** It was claimed before, so Berth would not create its disk. */
  readonly mayHaveRun: boolean;
  /** The disk of `env_disk` and `env_baseline`. */
  readonly volumePath: string | undefined;
}

export function guestRequirements(basis: StartBasis, fit: Pick<HostFit, "requirementsOf">): readonly Requirement[] {
  const { promise, record, ownXml, isWaived } = basis;
  const { spec } = promise.resources;
  const kept = ownXml ?? record?.xml;
  const describes = spec !== undefined || canBeBuilt(promise);
  // Changed policy may remove the very thing that the recorded definition lacks.
  const isUnchanged = record?.policy?.stated === statedText(promise) && !isWaived;
  if (kept !== undefined && (!describes || isUnchanged))
    return [...fit.requirementsOf(kept), ...(record === undefined || isWaived ? [] : recordedBacking(record))];
  const promised = spec === undefined ? builtRequirements(basis) : fit.requirementsOf(spec.xml);
  const recorded = record?.disks[0]?.source;
  if (recorded === undefined) return promised;
  // The guest stays on its recorded disks. Those of policy count only with a waiver, where the recorded ones are missing.
  return promised.flatMap((each) => {
    if (!("disk" in each)) return each;
    const isFallback = isWaived && each.kind === "path" && recorded.place.startsWith("/");
    return isFallback ? { unless: recorded.place, ...each } : [];
  });
}

/** An inactive definition need not list the chain that the running guest had. */
function recordedBacking({ disks }: StateRecord): Requirement[] {
  return disks
    .filter(({ source }) => source.type !== "network")
    .flatMap(({ target, backing }) =>
      backing
        .filter((path) => path.startsWith("/"))
        .map((path): Requirement => ({ kind: "path", what: "backing image", path, disk: target })),
    );
}

function builtRequirements({ promise, volumePath, ownXml, isWaived, mayHaveRun }: StartBasis): Requirement[] {
  const { baseline } = promise.resources;
  const others: Requirement[] = [];
  if (promise.interface) others.push({ kind: "network", name: promise.interface.network ?? "default" });
  if (promise.login) others.push({ kind: "seed-tool" });
  // A guest that is defined here may keep its disk in an earlier volume directory.
  if (volumePath === undefined || ownXml !== undefined) return others;
  const unless = `${defaultPlannerSettings.volumeFolder}/${promise.name}.qcow2`;
  if (mayHaveRun && !isWaived)
    return [{ kind: "path", what: "disk", path: volumePath, unless, disk: "vda" }, ...others];
  if (!baseline?.startsWith("/")) return others;
  return [{ kind: "path", what: "base image", path: baseline, unless: volumePath, disk: "vda" }, ...others];
}
