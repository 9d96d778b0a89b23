/**
 * Computes the changes that make a definition match policy.
 *
 * Policy XML is never compared directly with the hypervisor's. A policy change is the difference between two policy
 * versions that the same hypervisor has normalized, and is merged into the existing definition. An external change is
 * the difference between the definition as last applied and the current one; only the parts that policy states are
 * restored. The exception is a definition that Berth sees for the first time: there the normalized policy applies, and
 * whatever it does not mention stays. Images and media are never restored (disk-drift.ts). Policy never changes the
 * list of disks that a guest has left, even if an import has copied that list into it.
 */

import {
  childNamed,
  type DefinitionEdit,
  type Difference,
  descend,
  editDefinition,
  kindOf,
  pairChildren,
  parseXml,
  sameAttribute,
  sameText,
  withChild,
  withLeftDisksOf,
  withoutChildren,
  withoutLeftDisks,
  withoutSecretParts,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { AppliedDefinition, NormalizedDefinition } from "./applied-definition.ts";
import { describeDifference } from "./difference-text.ts";
import { type KeptImages, keptImages, withoutDoubles } from "./disk-drift.ts";
import type { PolicyDrift } from "./plan-types.ts";

export interface ComparisonRequest {
  /** The policy's definition as a string, as it is recorded in `AppliedDefinition`. */
  readonly stated: string;
  readonly wanted: XmlElement;
  /** Set if `wanted` omits parts of `stated`. */
  readonly isRewritten?: boolean;
  /** Whether `wanted` is a complete definition rather than a few elements. */
  readonly complete: boolean;
  readonly inactive: XmlElement;
  readonly inactiveXml: string;
  /** The live definition, if the guest or network is active. */
  readonly active: XmlElement | undefined;
  readonly applied: AppliedDefinition | undefined;
  readonly reading: NormalizedDefinition | undefined;
  /** Whether the hypervisor omitted passwords and cookies. */
  readonly redacted: boolean;
  /** Why the guest could not start if its external changes were reverted. They are then kept, as drift. */
  readonly revertObstacle?: string | undefined;
}

export interface ComparedDefinition extends DefinitionEdit {
  /**
   * A fallback merged in the opposite direction: the policy's definition with the external changes applied. It is used
   * if the hypervisor rejects the first result because a leftover element conflicts with the new ones. Device addresses
   * may change.
   */
  readonly otherwise?: XmlElement;
  readonly drift?: readonly PolicyDrift[];
  /** The differences that undo an external change, as opposed to applying a change of policy. */
  readonly reverts?: readonly Difference[];
}

/** Compares a definition with policy, following the table in docs/internals/architecture.md. */
export function compareDefinition(request: ComparisonRequest): ComparedDefinition {
  const { inactive, active } = request;
  const wanted = withoutLeftDisks(request.wanted);
  if (!request.redacted) return compare({ ...request, wanted });
  return compare({
    ...request,
    wanted: withoutSecretParts(wanted),
    inactive: withoutSecretParts(inactive),
    active: active && withoutSecretParts(active),
  });
}

function compare(request: ComparisonRequest): ComparedDefinition {
  const { wanted, complete, inactive, applied } = request;
  if (!complete) {
    const edit = editDefinition({ from: undefined, to: wanted, onto: inactive, stated: wanted }, "stated");
    return applied?.stated === request.stated ? asRevert(edit, request) : edit;
  }
  // In most runs the current XML equals the recorded XML, which then need not be parsed again.
  const isSamePolicy = applied?.stated === request.stated && request.isRewritten !== true;
  const before = isSamePolicy ? wanted : read(applied?.stated, request);
  const appliedBefore = applied?.applied === request.inactiveXml ? inactive : read(applied?.applied, request);
  const isRecorded = before !== undefined && appliedBefore !== undefined;
  const images = keptImages(wanted, isRecorded ? before : undefined, inactive);
  const compared: ComparedDefinition = isRecorded
    ? changedSince(request, before, appliedBefore, images)
    : adopted(request, images);
  const finished = (definition: XmlElement) => withLeftDisksOf(withoutDoubles(definition, wanted), inactive);
  return {
    ...compared,
    definition: finished(compared.definition),
    ...(compared.otherwise && { otherwise: finished(compared.otherwise) }),
    drift: [...images.drift, ...(compared.drift ?? [])],
  };
}

function asRevert(edit: DefinitionEdit, { inactive, revertObstacle }: ComparisonRequest): ComparedDefinition {
  // `virsh domrename` comes before the new name in policy.
  const reverts = edit.differences.filter(({ path }) => path !== "name");
  if (reverts.length === 0) return edit;
  if (revertObstacle === undefined) return { ...edit, reverts };
  const remedy = `state the change in the policy; a revert would keep the guest from starting, because ${revertObstacle}`;
  return {
    definition: inactive,
    differences: [],
    drift: reverts.map((each) => ({ what: describeDifference(each), remedy })),
  };
}

/** `statedBefore` is what policy stated when `appliedBefore` was read back. */
function changedSince(
  request: ComparisonRequest,
  statedBefore: XmlElement,
  appliedBefore: XmlElement,
  { inPolicy, inEarlier }: KeptImages,
): ComparedDefinition {
  const { stated, wanted, inactive, inactiveXml, applied, reading } = request;
  const before = inEarlier(statedBefore);
  const restored =
    applied?.applied === inactiveXml
      ? { definition: inactive, differences: [] }
      : asRevert(
          editDefinition({ from: undefined, to: inEarlier(appliedBefore), onto: inactive, stated: before }, "stated"),
          request,
        );
  if (applied?.stated === stated) return restored;
  const [readBefore, readNow] = [read(reading?.before, request), read(reading?.now, request)];
  const now = inPolicy(wanted);
  const from = readBefore === undefined ? before : inEarlier(readBefore);
  const carried = mergePolicyChange(
    from,
    readNow === undefined ? now : inPolicy(readNow),
    restored.definition,
    now,
    before,
  );
  return { ...restored, ...carried, differences: [...restored.differences, ...carried.differences] };
}

function read(xml: string | undefined, { redacted }: ComparisonRequest): XmlElement | undefined {
  const parse = xml === undefined ? undefined : parseXml(xml);
  if (parse?.ok !== true) return undefined;
  return withoutLeftDisks(redacted ? withoutSecretParts(parse.root) : parse.root);
}

/** A new machine type invalidates device addresses, so the operator's changes are then merged into the policy's XML. */
function mergePolicyChange(
  from: XmlElement,
  to: XmlElement,
  onto: XmlElement,
  stated: XmlElement,
  statedBefore: XmlElement,
): ComparedDefinition {
  const edit = editDefinition({ from, to, onto, stated, statedBefore }, "changes");
  if (edit.differences.length === 0) return edit;
  const uuid = childNamed(onto, "uuid");
  const other = editDefinition({ from, to: onto, onto: to, stated: undefined }, "changes").definition;
  // Keep the existing UUID: policy may state none, and XML that was not normalized has none added.
  const reversed = uuid === undefined ? other : withChild(other, uuid);
  return isOtherMachine(to, from) ? { ...edit, definition: reversed } : { ...edit, otherwise: reversed };
}

/** Compares a definition that another tool created, or of which Berth has no record. */
function adopted(request: ComparisonRequest, { inPolicy, withoutRetargeted }: KeptImages): DefinitionEdit {
  const { inactive, active, reading } = request;
  const wanted = inPolicy(request.wanted);
  const normalized = read(reading?.now, request);
  const to = normalized === undefined ? wanted : inPolicy(normalized);
  const edit = editDefinition({ from: undefined, to, onto: withoutRetargeted(inactive), stated: wanted }, "owned");
  // Without normalization, ignore differences that the live definition lacks: policy was probably copied from it.
  const differences =
    normalized === undefined && active !== undefined ? alsoIn(active, wanted, edit.differences) : edit.differences;
  const isSame = differences.length === 0;
  if (isSame) return { definition: inactive, differences };
  if (to.name === "domain" && isOtherMachine(to, inactive))
    return { definition: withExtraDevices(to, withoutRetargeted(inactive)), differences };
  return { definition: withBalloon(edit.definition, to, wanted, inactive), differences };
}

/** Carries devices that policy does not name over to a new machine type. libvirt reassigns their addresses. */
function withExtraDevices(definition: XmlElement, before: XmlElement): XmlElement {
  const [devices, existing] = [childNamed(definition, "devices"), childNamed(before, "devices")];
  if (devices === undefined || existing === undefined) return definition;
  const others = pairChildren("domain/devices", devices, existing).extra.filter(
    ({ name }) => kindOf("domain/devices", name).filledIn !== true,
  );
  const children = [...devices.children, ...others.map((device) => withoutChildren(device, "address"))];
  return withChild(definition, { ...devices, children });
}

function alsoIn(active: XmlElement, wanted: XmlElement, differences: readonly Difference[]): readonly Difference[] {
  const running = editDefinition({ from: undefined, to: wanted, onto: active, stated: wanted }, "owned").differences;
  const paths = new Set(running.map(({ path }) => path));
  return differences.filter(({ path }) => paths.has(path));
}

/** Updates `currentMemory` when `memory` changes, unless policy states `currentMemory`. */
function withBalloon(definition: XmlElement, to: XmlElement, wanted: XmlElement, before: XmlElement): XmlElement {
  const [memory, old] = [childNamed(definition, "memory"), childNamed(before, "memory")];
  const isSame = memory === undefined || old === undefined || sameText(memory, old);
  if (isSame || childNamed(wanted, "currentMemory") !== undefined) return definition;
  const current = childNamed(to, "currentMemory");
  return current === undefined ? withoutChildren(definition, "currentMemory") : withChild(definition, current);
}

/** Whether the domain type, OS type, architecture or machine type changes, so that no device keeps its address. */
function isOtherMachine(wanted: XmlElement, now: XmlElement): boolean {
  const [left, right] = [descend(wanted, "os", "type"), descend(now, "os", "type")];
  if (left === undefined || right === undefined) return false;
  const same = (name: string, one: XmlElement, other: XmlElement) =>
    !one.attributes.has(name) || sameAttribute(name, one, other);
  return !(
    same("type", wanted, now) &&
    sameText(left, right) &&
    same("arch", left, right) &&
    same("machine", left, right)
  );
}

export function xmlToDefine({ definition, differences }: DefinitionEdit): string {
  return differences.length === 0 ? "" : writeXml(definition);
}
