import type { FleetHost } from "@berth/claims";
import type { MemberDocument } from "@berth/p2p/member-document";
import { canonify } from "@berth/policy";

/**
 * The list of members in the protocol's words. A host's own classes are the names that CFEngine makes of its name, the qualified
 * one and the short one: a guest whose `environment_host` is one of them is meant for that host alone.
 */
export function fleetHosts({ members }: MemberDocument): readonly FleetHost[] {
  return members.map(({ hostId, hypervisor, role }) => {
    const name = hostId.toLowerCase();
    const classes = new Set([canonify(name), canonify(name.split(".", 1)[0] ?? name)]);
    const observer = role === "observer";
    return { host: hostId, hypervisor: hypervisor && !observer, ...(observer && { observer }), classes: [...classes] };
  });
}
