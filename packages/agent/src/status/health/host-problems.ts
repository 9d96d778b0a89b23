import type { HostId } from "@berth/claims";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { canonify } from "@berth/policy";

/** A renamed host keeps its name in the fleet, but loses the class of that name and the guests that require it. */
export function lostNameProblem(self: HostId, { classes, promises }: PolicyInForce): string | undefined {
  const name = canonify(self.toLowerCase());
  if (classes.has(name)) return undefined;
  const requiresIt = new RegExp(`(?<![!\\w])${name}\\b`);
  const stranded = promises.find(({ hostHolds, hostClass }) => !hostHolds && requiresIt.test(hostClass));
  if (stranded === undefined) return undefined;
  return (
    `${stranded.name} is promised to ${name}, but this machine's host name has changed: ` +
    `add \`classes: [${name}]\` to its configuration and restart its agent, or use the new name in the policy`
  );
}

export function clonedHosts(
  peers: readonly Pick<MemberStatus, "member" | "twins">[],
): readonly { host: HostId; text: string }[] {
  return peers.flatMap(({ member: { hostId: host }, twins }) => {
    if (twins === undefined) return [];
    const [kept, refused] = twins;
    const later = kept === refused ? "" : `; ${refused} connected later and is refused while the other is reachable`;
    const text =
      `two machines have the key of ${host}: ${kept} and ${refused}${later}. One was restored from the other's image or ` +
      "backup: on the copy, stop the agent, move its state directory away, and run `berth fleet join TOKEN`";
    return [{ host, text }];
  });
}
