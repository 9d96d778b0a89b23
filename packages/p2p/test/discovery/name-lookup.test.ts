import { expect, it, vi } from "vitest";
import { NameLookup, type Resolve } from "../../src/discovery/name-lookup.ts";
import type { Member } from "../../src/peer-network.ts";

const h2: Member = { hostId: "h2", peerId: "2", role: "voter", addresses: ["/ip4/192.0.2.2/tcp/7000"] };
const addresses = (...texts: readonly string[]) =>
  vi.fn<Resolve>(async () => texts.map((address) => ({ address, family: address.includes(":") ? 6 : 4 })));

it("looks up a member after 5 s and then every 30 s, and forgets the result when the member is reachable", async () => {
  const resolve = addresses("192.0.2.2", "192.0.2.102", "2001:db8::2", "127.0.1.1");
  const names = new NameLookup({ resolve });
  for (let ms = 0; ms < 5_000; ms += 100) names.tick(ms, [h2]);
  expect(resolve).not.toHaveBeenCalled();
  names.tick(5_000, [h2]);
  const moved = ["/ip4/192.0.2.102/tcp/7000", "/ip6/2001:db8::2/tcp/7000"];
  await expect.poll(() => names.addressesOf(h2)).toEqual(moved);
  names.tick(34_900, [h2]);
  expect(resolve).toHaveBeenCalledTimes(1);
  names.tick(35_000, [h2]);
  expect(resolve).toHaveBeenCalledTimes(2);
  names.tick(35_100, []);
  expect(names.addressesOf(h2)).toEqual([]);
});

it("looks up one member at a time, and continues after a name fails to resolve", async () => {
  const asked = Promise.withResolvers<never>();
  const resolve = vi.fn<Resolve>().mockReturnValueOnce(asked.promise).mockImplementation(addresses("192.0.2.103"));
  const names = new NameLookup({ resolve });
  const silent = [h2, { ...h2, hostId: "h3", peerId: "3", addresses: [] }];
  for (const ms of [0, 5_000, 6_000, 7_000]) names.tick(ms, silent);
  expect(resolve.mock.calls).toEqual([["h2"]]);
  asked.reject(new Error("ENOTFOUND"));
  await vi.waitFor(() => {
    names.tick(8_000, silent);
    expect(silent.map((member) => names.addressesOf(member))).toEqual([[], ["/ip4/192.0.2.103/tcp/7946"]]);
  });
});
