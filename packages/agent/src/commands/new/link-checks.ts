/** Compares a new guest's VLAN and static addresses with its bridge or network, and with the other guests. */
import type { HostId } from "@berth/claims";
import type { GuestLink } from "@berth/host-policy/guest-links";
import type { StaticAddresses } from "@berth/model";
import { addressBits, isInSubnet } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { LinkFacts } from "../../guests/inspection-calls.ts";

/** What each host that has the link knows of it. */
export type LinkFactsByHost = ReadonlyMap<HostId, LinkFacts>;

export interface AddressHolder {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly link?: GuestLink | undefined;
}

/** libvirt defines a guest with a VLAN on any link, and refuses only its start. @throws AgentError USAGE */
export function checkVlan({ kind, name, vlan }: GuestLink, facts: LinkFactsByHost): string[] {
  if (vlan === undefined) return [];
  const hostsWith = (state: LinkFacts["vlans"]) =>
    [...facts].flatMap(([host, { vlans }]) => (vlans === state ? host : []));
  const [unfiltered, unsupported] = [hostsWith("unfiltered"), hostsWith("unsupported")];
  const needs = "Open vSwitch or SR-IOV, or a Linux bridge with libvirt 11";
  if (unfiltered.length > 0)
    throw new AgentError("USAGE", `the ${kind} ${name} on ${unfiltered.join(", ")} would ignore VLAN ${vlan}`, {
      remedy: "Turn on `vlan_filtering` for its Linux bridge, and allow the VLAN on the bridge's uplink.",
    });
  if (facts.size === 0) return [`warning: the ${kind} ${name} could not be checked. A VLAN needs ${needs}.`];
  if (unsupported.length === facts.size)
    throw new AgentError("USAGE", `a VLAN needs ${needs}, which the ${kind} ${name} lacks`, {
      remedy: `Or create a bridge on each host's interface for VLAN ${vlan}, and use that bridge without a VLAN.`,
    });
  return unsupported.length === 0
    ? []
    : [`warning: the ${kind} ${name} cannot tag a VLAN on ${unsupported.join(", ")}, so the guest cannot start there.`];
}

/** Returns one warning for each conflict. They are no refusals, because a guest may replace another that is off. */
export function addressWarnings(
  { addresses }: StaticAddresses,
  link: GuestLink | undefined,
  facts: LinkFactsByHost,
  holders: readonly AddressHolder[],
): string[] {
  const neighbors = holders.filter((holder) => mayShare(link, holder.link));
  const warnings = addresses.flatMap((stated) => {
    const address = withoutPrefix(stated);
    const isAmong = (others: readonly string[]) =>
      others.some((other) => addressBits(withoutPrefix(other)) === addressBits(address));
    const conflicts = neighbors
      .filter((each) => isAmong(each.addresses))
      .map(({ name }) => `is also an address of ${name}`);
    // The host's addresses and DHCP server are outside the VLAN.
    for (const [host, known] of link === undefined || link.vlan !== undefined ? [] : facts) {
      const where = `the ${link?.kind} ${link?.name}`;
      if (isAmong(known.addresses)) conflicts.push(`is the address of ${host} itself on ${where}`);
      if (known.dhcp.some((range) => isInRange(address, range)))
        conflicts.push(`can be given to another guest by the DHCP server of ${where}`);
      const subnets = known.addresses.filter(
        (each) => each.includes(":") === address.includes(":") && !/^fe80:/.test(each),
      );
      if (subnets.length > 0 && !isSingleAddress(stated) && !subnets.some((subnet) => isInSubnet(address, subnet)))
        conflicts.push(`is outside the subnet that the hosts have on ${where}`);
    }
    return conflicts.map((conflict) => `warning: ${address} ${conflict}.`);
  });
  return [...new Set(warnings)];
}

/** A virtual network may be another name for a bridge. */
function mayShare(one: GuestLink | undefined, other: GuestLink | undefined): boolean {
  if (one === undefined || other === undefined || one.kind !== other.kind) return true;
  return one.name === other.name && one.vlan === other.vlan;
}

const withoutPrefix = (address: string) => address.replace(/\/.*/, "");

export function isSingleAddress(address: string): boolean {
  return address.endsWith(address.includes(":") ? "/128" : "/32");
}

function isInRange(address: string, { start, end }: LinkFacts["dhcp"][number]): boolean {
  const [first = "", bits = "", last = ""] = [start, address, end].map(addressBits);
  return first.length === bits.length && first <= bits && bits <= last;
}
