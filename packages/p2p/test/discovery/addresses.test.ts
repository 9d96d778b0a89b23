import { expect, test } from "vitest";
import { addressError, hostNetworks, reachableAddresses, withoutHostInternal } from "../../src/discovery/addresses.ts";

const address = (on: string, text: string, internal = false) => ({
  interfaceName: on,
  address: text,
  internal,
  family: text.includes(":") ? "IPv6" : "IPv4",
});
const own = [
  address("lo", "127.0.0.1", true),
  address("eth0", "192.0.2.7"),
  address("eth0", "fe80::1"),
  address("br0", "198.51.100.7"),
  address("virbr0", "192.168.122.1"),
  address("docker0", "172.17.0.1"),
  address("br-0123456789ab", "172.18.0.1"),
];

test("expands a wildcard listen address to the external addresses, excluding host-internal bridges", () => {
  expect(reachableAddresses(["/ip4/0.0.0.0/tcp/7946"], own)).toEqual([
    "/ip4/192.0.2.7/tcp/7946",
    "/ip4/198.51.100.7/tcp/7946",
  ]);
  expect(reachableAddresses(["/ip6/::/tcp/7946"], own)).toEqual([]);
});

test("selects one address per external network, and falls back to loopback", () => {
  expect(hostNetworks([...own, address("eth0", "192.0.2.8")])).toEqual(["192.0.2.7", "198.51.100.7"]);
  expect(hostNetworks(own.slice(0, 1))).toEqual(["127.0.0.1"]);
});

test("multicast DNS neither announces nor accepts an address of a host-internal bridge", () => {
  const addresses = ["192.168.122.1", "192.0.2.7", "172.17.0.1", "192.168.122.9"].map((ip) => `/ip4/${ip}/tcp/7946`);
  expect(withoutHostInternal(addresses, own)).toEqual(["/ip4/192.0.2.7/tcp/7946", "/ip4/192.168.122.9/tcp/7946"]);
});

test("keeps an explicit listen address and omits one with port 0", () => {
  expect(reachableAddresses(["/ip4/192.168.122.1/tcp/7946", "/ip4/192.0.2.7/tcp/0"], own)).toEqual([
    "/ip4/192.168.122.1/tcp/7946",
  ]);
});

test.each([
  "/ip4/192.0.2.7/tcp/7946",
  "/ip6/2001:db8::7/tcp/7946",
  "/ip6zone/eth0/ip6/fe80::7/tcp/7946",
  "/dns/h2.example.org/tcp/7946",
])("accepts the address %s", (address) => {
  expect(addressError(address)).toBeUndefined();
});

test.each([
  ["/evil", /not an address/],
  ["192.0.2.7:7946", /not an address/],
  ["/ip4/192.0.2.7/tcp/65536", /not an address/],
  ["/ip4/192.0.2.7", /TCP port/],
  ["/ip4/192.0.2.7/udp/7946/tcp/7946", /not an IP address or DNS name/],
  ["/unix/%2Frun%2Flibvirt%2Flibvirt-sock", /TCP port/],
])("rejects the address %s with a reason", (address, why) => {
  expect(addressError(address)).toMatch(why);
});
