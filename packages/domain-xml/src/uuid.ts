/**
 * Derives UUIDs and MAC addresses from a guest's name, so that every host gives the guest the same identity. A guest
 * that changes hosts thus keeps its license, its DHCP lease and its identity in monitoring tools. No clock or
 * randomness is involved. The hash is 128-bit FNV-1a, followed by rounds that mix in the last characters; it only has
 * to be uniform, since nothing secret depends on it.
 *
 * Sources: RFC 9562 (version 8: vendor-specific UUIDs), IEEE 802c (locally administered addresses),
 * http://www.isthe.com/chongo/tech/comp/fnv/
 */

import { childNamed, textOf, type XmlElement } from "./xml-tree.ts";

/** As in libvirt, an empty `<uuid>` counts as absent; some tools write one if they have no UUID. */
export function uuidElement(definition: XmlElement): XmlElement | undefined {
  const uuid = childNamed(definition, "uuid");
  return uuid === undefined || textOf(uuid) === "" ? undefined : uuid;
}

/** libvirt accepts dashes anywhere, or none. Returns `undefined` if the string is not a UUID. */
export function normalUuid(text: string): string | undefined {
  const digits = text.trim().replaceAll("-", "").toLowerCase();
  if (!/^[0-9a-f]{32}$/.test(digits)) return undefined;
  return `${digits.slice(0, 8)}-${digits.slice(8, 12)}-${digits.slice(12, 16)}-${digits.slice(16, 20)}-${digits.slice(20)}`;
}

/** Derives the UUID (version 8) of the named guest. `seed` keeps the UUIDs of different fleets distinct. */
export function guestUuid(name: string, seed: string): string {
  const digits = [...hash(`uuid\n${seed}\n${name}`).toString(16).padStart(32, "0")];
  digits[12] = "8";
  digits[16] = ((Number.parseInt(digits[16] ?? "0", 16) & 0x3) | 0x8).toString(16);
  return normalUuid(digits.join("")) ?? "";
}

/**
 * Derives the MAC address of the guest's interface `index`, counted from 0. 40 of its 48 bits come from the hash: with
 * 10,000 guests the chance of any collision is 1 in 20,000. With QEMU's prefix, which leaves 24 bits, a collision would
 * be almost certain.
 */
export function guestMac(name: string, index: number, seed: string): string {
  const wide = hash(`mac\n${seed}\n${name}\n${index}`);
  const digits = (wide & 0xff_ffff_ffffn).toString(16).padStart(10, "0");
  return `02:${digits.match(/../g)?.join(":")}`;
}

const offsetBasis = 0x6c62272e07bb014262b821756295c58dn;
const prime = 0x1000000000000000000013bn;
const mask = (1n << 128n) - 1n;

function hash(text: string): bigint {
  let value = offsetBasis;
  for (const character of text) value = ((value ^ BigInt(character.codePointAt(0) ?? 0)) * prime) & mask;
  for (let round = 0; round < 4; round += 1) value = ((value ^ (value >> 64n)) * prime) & mask;
  return value ^ (value >> 64n);
}

export interface Identified {
  readonly name: string;
  readonly id?: string | undefined;
}

export function uuidOfId(id: string): string {
  return id.split(".")[0] as string;
}

/** Returns the UUID of a guest whose definition states none, and the name from which its MAC addresses derive. */
export function derivedIdentity({ name, id }: Identified, seed: string): { uuid: string; name: string } {
  const [ofName, ofId] = [guestUuid(name, seed), id && uuidOfId(id)];
  return !ofId || ofId === ofName ? { uuid: ofName, name } : { uuid: ofId, name: ofId };
}
