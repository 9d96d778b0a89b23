import type { GuestLink } from "@berth/host-policy/guest-links";
import { expect, test } from "vitest";
import { addressWarnings, checkVlan } from "../../src/commands/new/link-checks.ts";
import { readLinkFacts } from "../../src/guests/link-facts.ts";

const networks: Record<string, string> = {
  nat: `<network><ip address='192.0.2.1' netmask='255.255.255.128'>
    <dhcp><range start='192.0.2.64' end='192.0.2.126'/><host mac='02:00:00:00:00:01' ip='192.0.2.9'/></dhcp>
  </ip></network>`,
  bridged: "<network><forward mode='bridge'/><bridge name='br0'/></network>",
  switched: "<network><forward mode='bridge'/><bridge name='ovs0'/><virtualport type='openvswitch'/></network>",
};

const linkTo = (name: string, vlan?: string): GuestLink => ({
  kind: name in networks ? "network" : "bridge",
  name,
  vlan,
});

/** Each host is given by its version of libvirt, and by whether its bridge filters VLANs. */
async function factsOf(link: GuestLink, hosts: readonly (readonly [string, boolean])[] = [["9.0.0", false]]) {
  const read = hosts.map(([version, filtersVlans]) =>
    readLinkFacts(link, {
      networkXml: async (name) => networks[name],
      libvirtVersion: async () => version,
      bridge: (name) => (name === "br0" ? { filtersVlans, addresses: ["198.51.100.2/24", "fe80::2/64"] } : undefined),
    }),
  );
  return new Map(
    (await Promise.all(read)).flatMap((facts, index) => (facts ? [[`h${index + 1}`, facts] as const] : [])),
  );
}

async function vlanVerdict(name: string, ...hosts: (readonly [string, boolean])[]): Promise<string> {
  const link = linkTo(name, "7");
  return factsOf(link, hosts)
    .then((facts) => checkVlan(link, facts).join())
    .catch((error) => `refused: ${error.message}`);
}

test.each(["br0", "bridged"])("a VLAN on the Linux bridge of %s needs libvirt 11 and filtering", async (name) => {
  expect(await vlanVerdict(name, ["11.3.0", true])).toBe("");
  expect(await vlanVerdict(name, ["9.0.0", true])).toMatch(/^refused: .*libvirt 11/);
  expect(await vlanVerdict(name, ["11.3.0", true], ["11.3.0", false])).toMatch(
    /^refused: .* on h2 would ignore VLAN 7/,
  );
  expect(await vlanVerdict(name, ["11.3.0", true], ["9.0.0", true])).toMatch(/^warning: .*cannot tag a VLAN on h2/);
});

test("Open vSwitch tags with any libvirt, a NAT network with none, and an unknown bridge gets a warning", async () => {
  expect(await vlanVerdict("switched", ["9.0.0", false])).toBe("");
  expect(await vlanVerdict("nat", ["11.3.0", true])).toMatch(/^refused/);
  expect(await vlanVerdict("br9", ["11.3.0", true])).toMatch(/^warning: .*could not be checked/);
});

const holders = [
  { name: "db1", addresses: ["198.51.100.10/24", "2001:db8::a/64"], link: linkTo("br0") },
  { name: "seen", addresses: ["198.51.100.11"] },
];

test.each([
  ["nat", "192.0.2.10/25", []],
  ["nat", "192.0.2.1/25", ["is the address of h1 itself"]],
  ["nat", "192.0.2.100/25", ["DHCP server"]],
  ["nat", "192.0.2.9/25", ["DHCP server"]],
  ["nat", "192.0.2.200/24", ["outside the subnet"]],
  ["br0", "198.51.100.12/24", []],
  ["br0", "203.0.113.5/32", []],
  ["br0", "2001:db8::b/64", []],
  ["br0", "198.51.100.10/24", ["also an address of db1"]],
  ["br0", "2001:DB8:0::A/64", ["also an address of db1"]],
  ["br0", "198.51.100.11/24", ["also an address of seen"]],
  ["bridged", "198.51.100.10/24", ["also an address of db1"]],
  ["bridged", "198.51.100.2/24", ["is the address of h1 itself"]],
  ["br1", "198.51.100.10/24", []],
])("on %s, the address %s has the conflicts %j", async (name, address, conflicts) => {
  const [link, ip] = [linkTo(name), { addresses: [address], gateways: [], dns: [] }];
  expect(addressWarnings(ip, link, await factsOf(link), holders)).toEqual(
    conflicts.map((text) => expect.stringContaining(text)),
  );
});
