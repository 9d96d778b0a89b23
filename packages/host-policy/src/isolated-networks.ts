/** A virtual network without an uplink connects only the guests of one host, so placement keeps them together. */

import type { PromisedGuest } from "@berth/claims";
import { hasUplink, networksOf, parseXml } from "@berth/domain-xml";
import type { EnvironmentPromise, GuestPromise } from "@berth/model";
import { isManagedType } from "@berth/model";
import { promisedDefinition } from "./promised-definition.ts";

export function isolatedNetworks(promises: readonly EnvironmentPromise[]): ReadonlySet<string> {
  const isolated = promises.filter(({ kind, resources: { spec } }) => {
    const parse = kind === "network" && spec !== undefined ? parseXml(spec.xml) : undefined;
    return parse?.ok === true && !hasUplink(parse.root);
  });
  return new Set(isolated.map(({ name }) => name));
}

/** @param recordedXml names the networks of a guest whose promise does not */
export function withNetworkAffinity(
  guest: PromisedGuest,
  promise: GuestPromise,
  isolated: ReadonlySet<string>,
  recordedXml: string | undefined,
): PromisedGuest {
  if (isolated.size === 0 || isManagedType(promise.type)) return guest;
  const stated =
    promisedDefinition(promise).networks ?? (promise.interface && [promise.interface.network ?? "default"]);
  const parse = stated === undefined && recordedXml !== undefined ? parseXml(recordedXml) : undefined;
  const used = new Set(parse?.ok === true ? networksOf(parse.root) : stated);
  const groups = [...used].flatMap((name) => (isolated.has(name) ? `network/${name}` : []));
  return groups.length === 0
    ? guest
    : { ...guest, wishes: { ...guest.wishes, with: [...(guest.wishes?.with ?? []), ...groups] } };
}
