/** Tests that a machine with a copy of a member's key is detected, and takes over neither its link nor its messages. */
import { describe, expect, it } from "vitest";
import { Fleet, type FleetHost } from "../../../../test/support/peer-fleet.ts";
import { createHostKey, type HostKey } from "../../src/identity/host-key.ts";

const soon = { timeout: 15_000, interval: 20 };
/** The observer's listen addresses. The original host connects to the second, and its clone to the first. */
const both = ["/ip4/127.0.0.1/tcp/0", "/ip6/::1/tcp/0"];

/** Returns two keys, ordered so that the host with the first dials the host with the second. */
async function keysInOrder(): Promise<readonly [HostKey, HostKey]> {
  const [a, b] = await Promise.all([createHostKey(), createHostKey()]);
  return a.peerId < b.peerId ? [a, b] : [b, a];
}

const only = (addresses: readonly string[], part: string) => addresses.filter((address) => address.includes(part));

async function withClone(observerFirst: boolean, check: (hosts: readonly FleetHost[]) => Promise<void>): Promise<void> {
  const [first, second] = await keysInOrder();
  const fleet = new Fleet({
    init: (index) => ({ listen: index === 0 ? both : both.slice(index % 2, (index % 2) + 1) }),
  });
  await using _ = fleet;
  const observer = await fleet.add(observerFirst ? first : second);
  const host = await fleet.add(observerFirst ? second : first);
  const member = { role: "voter" } as const;
  const of = ({ network, hostId }: FleetHost, addresses = network.addresses) => ({
    ...member,
    hostId,
    peerId: network.peerId,
    addresses,
  });
  observer.network.replaceMembers([of(observer), of(host)]);
  host.network.replaceMembers([of(observer, only(observer.network.addresses, "ip6")), of(host)]);
  await expect.poll(() => host.network.members()[0]?.state, soon).toBe("up");

  await using clones = new Fleet({ init: () => ({ self: "h1", listen: both.slice(0, 1) }) });
  const clone = await clones.add(host.key);
  // The clone is not at its listed address, so it dials every member.
  clone.network.replaceMembers([of(observer, only(observer.network.addresses, "ip4")), of(host, [])]);
  await check([observer, host, clone]);
}

describe("a second machine with the key of a member", () => {
  it.each([
    ["the member dials", false],
    ["the observer dials", true],
  ])(
    "is reported and refused while the original is reachable, and accepted once the original is gone (%s)",
    (_, observerFirst) =>
      withClone(observerFirst, async ([observer, host, clone]) => {
        const seen = () => observer?.network.members()[0];
        await expect.poll(() => seen()?.twins, soon).toEqual(["::1", "127.0.0.1"]);
        await expect.poll(() => [seen()?.state, host?.network.members()[0]?.state], soon).toEqual(["up", "up"]);
        await expect.poll(() => clone?.network.members()[0]?.state, soon).toBe("down");
        const link = observer?.network.links?.get("h1");
        const before = clone?.network.counters()["dial-failed"] ?? 0;
        await expect.poll(() => clone?.network.counters()["dial-failed"], soon).toBeGreaterThan(before + 3);
        expect(observer?.network.links?.get("h1")).toBe(link);
        expect(link?.connection.remoteAddr.toString()).toContain("::1");

        await host?.network.stop();
        await expect.poll(() => clone?.network.members()[0]?.state, soon).toBe("up");
      }),
  );
});
