/** Determines what a guest's definition would require on this host. Mirrors the start sequence. */
import type { HostFit, Requirement } from "@berth/drivers/host-fit";
import type { GuestPromise } from "@berth/model";
import { canBeBuilt, defaultPlannerSettings, statedText } from "@berth/planner";
import type { StateRecord } from "@berth/records/state-record";

export interface StartBasis {
  readonly promise: GuestPromise;
  readonly record: StateRecord | undefined;
  /** The definition on this host's hypervisor, unless a state record would replace it. */
  readonly ownXml: string | undefined;
  /** Whether the guest may start from data other than what it last wrote. */
  readonly isWaived: boolean;
  /** Whether the guest was claimed before, in which case Berth would not create its disk. */
  readonly mayHaveRun: boolean;
  readonly hasRunHere?: boolean;
  readonly volumePath: string | undefined;
}

export function guestRequirements(basis: StartBasis, fit: Pick<HostFit, "requirementsOf">): readonly Requirement[] {
  const { promise, record, ownXml, isWaived } = basis;
  const { spec } = promise.resources;
  const needsOf = (xml: string) => fit.requirementsOf(xml, basis.hasRunHere);
  const existing = ownXml ?? record?.xml;
  const describes = spec !== undefined || canBeBuilt(promise);
  // A changed policy takes precedence, since it may remove the very requirement that the recorded definition fails.
  const isUnchanged = record?.policy?.stated === statedText(promise) && !isWaived;
  if (existing !== undefined && (!describes || isUnchanged))
    return [...needsOf(existing), ...(record === undefined || isWaived ? [] : recordedBacking(record))];
  const before = isWaived ? undefined : record?.policy?.stated;
  const stated =
    spec === undefined ? [...builtRequirements(basis), ...taggedRequirements(promise, needsOf)] : needsOf(spec.xml);
  // Convergence reverts no change to something that this host lacks, such as an ejected and deleted medium.
  const removed =
    before === undefined || existing === undefined ? [] : requirementsBeyond(needsOf(before), needsOf(existing));
  const promised = requirementsBeyond(
    stated,
    removed.filter(({ kind }) => kind !== "machine"),
  );
  const recorded = record?.disks[0]?.source;
  if (recorded === undefined) return promised;
  // The guest stays on its recorded disks. The policy's disks matter only with a waiver, if those are missing.
  return promised.flatMap((each) => {
    if (!("disk" in each)) return each;
    const isFallback = isWaived && each.kind === "path" && recorded.place.startsWith("/");
    return isFallback ? { unless: recorded.place, ...each } : [];
  });
}

/** The machine type is not known yet. For a UEFI guest, the default one shows whether OVMF and swtpm are installed. */
function taggedRequirements({ devices, firmware }: GuestPromise, needsOf: (xml: string) => readonly Requirement[]) {
  if (devices === undefined && firmware === undefined) return [];
  const os = firmware === undefined ? "" : `<os firmware='${firmware}'/>`;
  return needsOf(`<domain>${os}<devices>${devices?.join("") ?? ""}</devices></domain>`).filter(({ kind }) =>
    kind === "machine" ? firmware !== undefined : kind !== "device-model",
  );
}

export function requirementsBeyond(
  requirements: readonly Requirement[],
  others: readonly Requirement[],
): readonly Requirement[] {
  const texts = new Set(others.map((each) => JSON.stringify(each)));
  return requirements.filter((each) => !texts.has(JSON.stringify(each)));
}

/** Backing images come from the record, since an inactive definition may omit the running guest's chain. */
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
  const unless = `${defaultPlannerSettings.volumeDirectory}/${promise.name}.qcow2`;
  if (mayHaveRun && !isWaived)
    return [{ kind: "path", what: "disk", path: volumePath, unless, disk: "vda" }, ...others];
  if (!baseline?.startsWith("/")) return others;
  return [{ kind: "path", what: "base image", path: baseline, unless: volumePath, disk: "vda" }, ...others];
}
