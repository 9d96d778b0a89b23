import { expect, test } from "vitest";
import { redundancy } from "../../src/doctor/network-check.ts";

const [first, second] = ["/ip4/192.0.2.1/tcp/7946", "/ip4/198.51.100.1/tcp/7946"];

function results(states: readonly string[], available = [first]) {
  const hosts = [
    { name: "h1", self: true, state: "up", addresses: [first] },
    { name: "h2", self: false, state: "up" },
  ];
  const paths = states.map((state, index) => ({ peer: "h2", address: `address-${index}`, state }));
  return redundancy({ hosts, lease: { voters: ["h1", "h2"] }, network: { paths } } as never, available);
}

test("a single network is only advice, which names the command if this host has an unlisted address", () => {
  expect(results([])).toEqual([{ health: "ok", text: expect.stringContaining("only one network leads to h2") }]);
  expect(results([], [first, second])[0]?.text).toContain(`berth fleet address ${first} ${second}`);
});

test("a listed address that has never worked is a warning", () => {
  expect(results(["up", "down"])).toMatchObject([{ health: "warning", text: expect.stringContaining("address-1") }]);
  expect(results(["up", "up"])).toEqual([{ health: "ok", text: "every voter is reachable on at least two networks" }]);
});
