import { multiaddr } from "@multiformats/multiaddr";
import { expect, it } from "vitest";
import { Fleet, type FleetInit, gossipHeard, hasGossip } from "../../../../test/support/peer-fleet.ts";
import { ProtocolNames, protocolFeatures } from "../../src/transport/protocol-names.ts";
import { startBlackHole } from "../support/black-hole.ts";
import { push, renewal } from "../support/peer-messages.ts";

const soon = { timeout: 20_000, interval: 20 };

/** Starts two hosts. The host that is dialed has two addresses, each behind a proxy that can drop its traffic. */
async function twoNetworks(init: FleetInit = {}, voters = ["h0"]) {
  const stack = new AsyncDisposableStack();
  const fleet = stack.use(new Fleet({ fenceMs: 2_000, ...init }));
  const [one, other] = [await fleet.add(), await fleet.add()];
  const [dialer, listener] = one.network.peerId < other.network.peerId ? [one, other] : [other, one];
  const proxy = async () => stack.use(await startBlackHole(listener.network.addresses[0] ?? ""));
  const proxies = [await proxy(), await proxy()];
  const addresses = proxies.map(({ address }) => address);
  const members = fleet
    .membersFor(0)
    .map((member) => (member.hostId === listener.hostId ? { ...member, addresses } : member));
  for (const { network } of fleet.hosts) {
    network.replaceMembers(members);
    network.setVoters(voters);
  }
  await fleet.connected();
  const link = () => dialer.network.links?.get(listener.hostId)?.connection;
  const isInUse = ({ address }: { address: string }) => link()?.remoteAddr.toString().startsWith(`${address}/`);
  return {
    fleet,
    dialler: dialer,
    listener,
    link,
    inUse: proxies.find(isInUse),
    idle: proxies.find((each) => !isInUse(each)),
    states: (address?: string) =>
      fleet.hosts.map(({ network }) => network.members()[0]?.paths?.find((path) => path.address === address)?.state),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

it("switches the link to the standby connection when its network fails, and keeps delivering messages and gossip", async () => {
  await using pair = await twoNetworks();
  const { dialler: dialer, listener, link, inUse, idle, states } = pair;
  await expect.poll(() => states(idle?.address), soon).toEqual(["up", "up"]);
  const standby = dialer.network.node?.getConnections().find((connection) => connection !== link());
  const repeats: string[] = [];
  for (const { network } of pair.fleet.hosts)
    network.onPeerUp(({ host, isSameLink }) => isSameLink || repeats.push(host));
  inUse?.cut();
  await expect.poll(() => link() === standby, soon).toBe(true);
  await expect.poll(() => repeats.toSorted(), soon).toEqual(["h0", "h1"]);
  await pair.fleet.connected();
  dialer.network.send(listener.hostId, renewal(7));
  listener.network.broadcast(push(listener.hostId, 9));
  await expect.poll(() => listener.heard.map(({ message }) => message), soon).toContainEqual(renewal(7));
  await expect.poll(() => gossipHeard(dialer), soon).toEqual([9]);
  expect(link()).toBe(standby);
  expect(standby?.streams.filter(({ protocol }) => protocol.includes("meshsub"))).toHaveLength(2);
});

it("reports the loss and recovery of the standby network on both hosts, without disturbing the link", async () => {
  await using pair = await twoNetworks();
  const { link, idle, states, dialler: dialer, listener } = pair;
  await expect.poll(() => states(idle?.address), soon).toEqual(["up", "up"]);
  const before = link();
  idle?.cut();
  await expect.poll(() => states(idle?.address), soon).toEqual(["lost", "lost"]);
  idle?.heal();
  await expect.poll(() => states(idle?.address), soon).toEqual(["up", "up"]);
  expect(link()).toBe(before);
  expect(hasGossip(dialer.network, listener.network.peerId)).toBe(true);
}, 60_000);

it("reports an address as lost even if only the peer has dialed over that network so far", async () => {
  await using fleet = new Fleet({ fenceMs: 2_000 });
  const [one, other] = [await fleet.add(), await fleet.add()];
  const [lower, higher] = one.network.peerId < other.network.peerId ? [one, other] : [other, one];
  const closed = await startBlackHole(higher.network.addresses[0] ?? "");
  await closed[Symbol.asyncDispose]();
  const listHigherAt = (addresses: readonly string[]) => {
    const members = fleet.membersFor(0).map((each) => (each.hostId === higher.hostId ? { ...each, addresses } : each));
    for (const { network } of fleet.hosts) {
      network.replaceMembers(members);
      network.setVoters(["h0"]);
    }
  };
  // A host without a listed address dials, whatever its peer id.
  listHigherAt([]);
  await fleet.connected();
  const link = () => lower.network.links?.get(higher.hostId)?.connection;
  expect(link()?.direction).toBe("inbound");
  listHigherAt([higher.network.addresses[0] ?? "", closed.address]);
  link()?.abort(new Error("the network failed"));
  const states = () => lower.network.members()[0]?.paths?.map(({ state }) => state);
  await expect.poll(states, soon).toEqual(["up", "lost"]);
}, 60_000);

it("keeps a connection when its dial's signal is aborted after connecting", async () => {
  await using pair = await twoNetworks({}, []);
  const { dialler: dialer, listener } = pair;
  const limit = new AbortController();
  const address = multiaddr(`${listener.network.addresses[0]}/p2p/${listener.network.peerId}`);
  const connection = await dialer.network.node?.services.connect(address, { signal: limit.signal });
  limit.abort();
  const stream = await connection?.newStream(new ProtocolNames("test").pings);
  expect(stream?.status).toBe("open");
});

const released = { features: protocolFeatures.filter((feature) => feature !== "paths") };

it.each<[string, FleetInit, string[]]>([
  ["to a release without standby connections", { internals: () => released }, ["h0"]],
  ["between two hosts that do not vote", {}, ["h7"]],
])("keeps a single connection %s", async (_, init, voters) => {
  await using pair = await twoNetworks(init, voters);
  const { network } = pair.dialler;
  const before = pair.link();
  // A standby would have been dialed after one heartbeat interval.
  await expect.poll(() => network.members()[0]?.stateAgeMs, soon).toBeGreaterThan(1_500);
  expect(network.node?.getConnections().map(({ id }) => id)).toEqual([before?.id]);
});
