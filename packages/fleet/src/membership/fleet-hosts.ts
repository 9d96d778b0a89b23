import type { FleetHost } from "@berth/claims";
import type { MemberDocument } from "@berth/p2p/member-document";
import { canonify } from "@berth/policy";

/**
 * Each host gets the classes that CFEngine derives from its names, so that `environment_host` can pin a guest to it.
 */
export function fleetHosts({ members }: MemberDocument): readonly FleetHost[] {
  return members.map(({ hostId, peerId, disk, hypervisor, role }) => {
    const name = hostId.toLowerCase();
    const classes = new Set([canonify(name), canonify(name.split(".", 1)[0] ?? name)]);
    const observer = role === "observer";
    return {
      host: hostId,
      identity: { key: peerId, store: disk },
      hypervisor: hypervisor && !observer,
      ...(observer && { observer }),
      classes: [...classes],
    };
  });
}
