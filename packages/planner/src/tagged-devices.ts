/** The devices that tags add to a guest which is built from resources. */
import {
  type DefinitionEdit,
  devicesIn,
  disksByTarget,
  editDefinition,
  type GuestDisk,
  guestDisks,
  newElement,
  parseXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { keptImages } from "./disk-drift.ts";
import type { PlanFailure, PolicyDrift } from "./plan-types.ts";

export function taggedDevices({
  name,
  devices = [],
}: Pick<GuestPromise, "name" | "devices">): readonly XmlElement[] | PlanFailure {
  const elements: XmlElement[] = [];
  for (const parse of devices.map((xml) => parseXml(xml))) {
    if (!parse.ok)
      return {
        code: "SPEC_INVALID",
        message: `The tag libvirt_device of ${name} is not valid XML: ${parse.problem.message}`,
      };
    elements.push(parse.root);
  }
  return elements;
}

export interface DeviceChanges extends DefinitionEdit {
  /** The tagged devices, with the images that their disks have now. */
  readonly devices: readonly XmlElement[];
  readonly drift: readonly PolicyDrift[];
}

/**
 * Applies what has changed in the tags. Comparing only the current ones would never remove a device.
 * @param statedBefore the `statedText` that was last applied
 */
export function withDeviceChanges(
  devices: readonly XmlElement[],
  statedBefore: string | undefined,
  observed: XmlElement,
): DeviceChanges {
  const tags = statedTags(statedBefore);
  const earlier = tags && taggedDevices({ name: "", devices: tags });
  const unchanged = { definition: observed, differences: [] };
  if (devices.length + (tags?.length ?? 0) === 0) return { ...unchanged, devices, drift: [] };
  const before = earlier === undefined || "code" in earlier ? undefined : domainOf(earlier);
  // The built disk has no tag. Without it, a tag for the image that it has left would look like a change of its target.
  const isTagged = (target: string) =>
    [before, domainOf(devices)].some((each) => !each || disksByTarget(each).has(target));
  const untagged = [...disksByTarget(observed)].flatMap(([target, disk]) => (isTagged(target) ? [] : disk));
  const withUntagged = (definition: XmlElement) => domainOf([...devicesIn(definition), ...untagged]);
  const { inPolicy, inEarlier, drift } = keptImages(
    withUntagged(domainOf(devices)),
    before && withUntagged(before),
    observed,
  );
  const [from, to] = [before && inEarlier(before), inPolicy(domainOf(devices))];
  return {
    ...(from === undefined
      ? unchanged
      : editDefinition({ from, to, onto: observed, stated: to, statedBefore: from }, "changes")),
    devices: devicesIn(to),
    drift: drift.map(({ what }) => ({ what, remedy: "state the current source and format in its libvirt_device tag" })),
  };
}

/** Removes the disks that tags have given a guest, and that the definition which replaces those tags does not state. */
export function withoutUntaggedDisks(spec: XmlElement, statedBefore: string | undefined, observed: XmlElement) {
  const earlier = taggedDevices({ name: "", devices: statedTags(statedBefore) ?? [] });
  const isStated = (device: XmlElement) =>
    [...disksByTarget(domainOf([device])).keys()].every((target) => disksByTarget(spec).has(target));
  const changes = withDeviceChanges("code" in earlier ? [] : earlier.filter(isStated), statedBefore, observed);
  return { ...changes, drift: [] };
}

/** Returns the device tags in a `statedText`. Undefined for the text of a guest with `env_spec`. */
export function statedTags(stated: string | undefined): readonly string[] | undefined {
  return stated?.startsWith("[") ? (JSON.parse(stated)[4] ?? []) : undefined;
}

/** Returns the disks of a definition, without those whose tags have been removed since `statedBefore`. */
export function keptDisks(
  promise: GuestPromise,
  statedBefore: string | undefined,
  definition: XmlElement,
): readonly GuestDisk[] {
  const [devices, disks] = [taggedDevices(promise), guestDisks(definition)];
  if ("code" in devices || promise.buildProblem !== undefined) return disks;
  const next = guestDisks(withDeviceChanges(devices, statedBefore, definition).definition);
  return disks.filter(({ place }) => next.some((disk) => disk.place === place));
}

function domainOf(devices: readonly XmlElement[]): XmlElement {
  return newElement("domain", {}, [newElement("devices", {}, devices)]);
}
