/**
 * What is to be changed in a definition, so that it is what policy says.
 *
 * Policy's words are never compared with the hypervisor's. What the user changed is the difference between two texts that the same
 * hypervisor has read, and it is put into the definition that is there; what others changed is the difference between what was read
 * back then and what is there now, and of that only what policy states is put back. The one exception is a definition that Berth
 * sees for the first time: there what policy states counts, as the hypervisor reads it, and what it does not name stays.
 * The image that a disk is on is never put back (disk-drift.ts).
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
  withoutChildren,
  withoutSecretParts,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { AppliedDefinition, DefinitionReading } from "./applied-definition.ts";
import { type KeptImages, keptImages } from "./disk-drift.ts";
import type { PolicyDrift } from "./plan-types.ts";

/** What a comparison is made of. Texts are XML. */
export interface ComparisonRequest {
  /** The text of policy, by which it is remembered. */
  readonly stated: string;
  /** The same as elements. */
  readonly wanted: XmlElement;
  /** `wanted` leaves out parts of `stated`. */
  readonly isRewritten?: boolean;
  /** Whether it is all that policy wants, and not a few elements. */
  readonly complete: boolean;
  /** The definition for the next start. */
  readonly inactive: XmlElement;
  readonly inactiveXml: string;
  /** What runs, where it does. */
  readonly active: XmlElement | undefined;
  readonly applied: AppliedDefinition | undefined;
  readonly reading: DefinitionReading | undefined;
  /** Passwords and cookies are left out of what the hypervisor tells. */
  readonly redacted: boolean;
}

/** The definition with policy in it, and what that changes. */
export interface ComparedDefinition extends DefinitionEdit {
  /**
   * The other way round: policy's own definition with what others changed in it. It is for a hypervisor that refuses the first one, because
   * something is left in it that does not go with what is new. Devices may get other places.
   */
  readonly otherwise?: XmlElement;
  readonly drift?: readonly PolicyDrift[];
}

/** Compares as the table in docs/architecture.md has it. */
export function compareDefinition(request: ComparisonRequest): ComparedDefinition {
  if (!request.redacted) return compare(request);
  const { wanted, inactive, active } = request;
  return compare({
    ...request,
    wanted: withoutSecretParts(wanted),
    inactive: withoutSecretParts(inactive),
    active: active && withoutSecretParts(active),
  });
}

function compare(request: ComparisonRequest): ComparedDefinition {
  const { wanted, complete, inactive, applied } = request;
  if (!complete) return editDefinition({ from: undefined, to: wanted, onto: inactive, stated: wanted }, "stated");
  // In most runs both texts are the remembered ones, and are not parsed a second time.
  const isSamePolicy = applied?.stated === request.stated && request.isRewritten !== true;
  const before = isSamePolicy ? wanted : read(applied?.stated, request);
  const then = applied?.applied === request.inactiveXml ? inactive : read(applied?.applied, request);
  const isRemembered = before !== undefined && then !== undefined;
  const images = keptImages(wanted, isRemembered ? before : undefined, inactive);
  const compared = isRemembered ? changedSince(request, before, then, images) : adopted(request, images);
  return { ...compared, drift: images.drift };
}

/** @param statedBefore what policy stated when `appliedBefore` was read back */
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
      : editDefinition({ from: undefined, to: inEarlier(appliedBefore), onto: inactive, stated: before }, "stated");
  if (applied?.stated === stated) return restored;
  const [readBefore, readNow] = [read(reading?.before, request), read(reading?.now, request)];
  const now = inPolicy(wanted);
  const from = readBefore === undefined ? before : inEarlier(readBefore);
  const carried = carriedOver(from, readNow === undefined ? now : inPolicy(readNow), restored.definition, now, before);
  return { ...carried, differences: [...restored.differences, ...carried.differences] };
}

function read(xml: string | undefined, { redacted }: ComparisonRequest): XmlElement | undefined {
  const parse = xml === undefined ? undefined : parseXml(xml);
  if (parse?.ok !== true) return undefined;
  return redacted ? withoutSecretParts(parse.root) : parse.root;
}

/** What the user changed, put into what is there. On another machine no device keeps its place: there the operator's changes are carried over instead. */
function carriedOver(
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
  // Policy may state none, and where the hypervisor was not asked how it reads policy it has added none.
  const turned = uuid === undefined ? other : withChild(other, uuid);
  return isOtherMachine(to, from) ? { ...edit, definition: turned } : { ...edit, otherwise: turned };
}

/** The first look at a definition that another tool made, or of which nothing is remembered. */
function adopted(request: ComparisonRequest, { inPolicy }: KeptImages): DefinitionEdit {
  const { inactive, active, reading } = request;
  const wanted = inPolicy(request.wanted);
  const asked = read(reading?.now, request);
  const to = asked === undefined ? wanted : inPolicy(asked);
  const edit = editDefinition({ from: undefined, to, onto: inactive, stated: wanted }, "owned");
  // Not asked how it is read: what runs as policy says was most likely copied from there.
  const differences =
    asked === undefined && active !== undefined ? alsoIn(active, wanted, edit.differences) : edit.differences;
  const isSame = differences.length === 0;
  if (isSame) return { definition: inactive, differences };
  if (to.name === "domain" && isOtherMachine(to, inactive))
    return { definition: withOthersDevices(to, inactive), differences };
  return { definition: withBalloon(edit.definition, to, wanted, inactive), differences };
}

/** Devices that policy does not name go along into another machine, where libvirt finds a place for them. */
function withOthersDevices(definition: XmlElement, before: XmlElement): XmlElement {
  const [devices, there] = [childNamed(definition, "devices"), childNamed(before, "devices")];
  if (devices === undefined || there === undefined) return definition;
  const others = pairChildren("domain/devices", devices, there).extra.filter(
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

/** Memory that changes takes the balloon with it, unless policy states the balloon's size. */
function withBalloon(definition: XmlElement, to: XmlElement, wanted: XmlElement, before: XmlElement): XmlElement {
  const [memory, old] = [childNamed(definition, "memory"), childNamed(before, "memory")];
  const isSame = memory === undefined || old === undefined || sameText(memory, old);
  if (isSame || childNamed(wanted, "currentMemory") !== undefined) return definition;
  const current = childNamed(to, "currentMemory");
  return current === undefined ? withoutChildren(definition, "currentMemory") : withChild(definition, current);
}

/** Whether the guest would get another machine, in which no device keeps its place. */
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

/** The text to define; empty where nothing is to be changed. */
export function xmlToDefine({ definition, differences }: DefinitionEdit): string {
  return differences.length === 0 ? "" : writeXml(definition);
}
