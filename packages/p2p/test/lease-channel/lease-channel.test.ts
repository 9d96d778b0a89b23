import { generateKeyPairSync } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { Extension } from "@berth/claims";
import { expect, onTestFinished, test } from "vitest";
import { ownLoopback } from "../../../../test/support/loopback.ts";
import { decodeDatagram, encodeDatagram } from "../../src/lease-channel/datagram.ts";
import { endpointsOf } from "../../src/lease-channel/endpoints.ts";
import { LeaseChannel } from "../../src/lease-channel/lease-channel.ts";

const request: Extension = { kind: "extend", cfg: 2, inc: 1_000_003, life: 2 ** 48 + 1, attempt: 9, nonce: "ab12.3" };
const route = { fleet: "f", from: "h1", to: "h2" };
const keys = { h1: generateKeyPairSync("ed25519"), h2: generateKeyPairSync("ed25519") };

test("a datagram is small, and is accepted only if it is unaltered and its signer, recipient and fleet match", () => {
  const bytes = encodeDatagram(request, route, keys.h1.privateKey);
  expect(bytes.length).toBeLessThan(200);
  expect(decodeDatagram(bytes, route, keys.h1.publicKey)).toEqual(request);
  expect(decodeDatagram(bytes, route, keys.h2.publicKey)).toBeUndefined();
  for (const change of [{ fleet: "g" }, { to: "h3" }, { from: "h3" }])
    expect(decodeDatagram(bytes, { ...route, ...change }, keys.h1.publicKey)).toBeUndefined();
  for (const index of bytes.keys()) {
    const damaged = Buffer.from(bytes.map((byte, at) => (at === index ? byte ^ 1 : byte)));
    expect(decodeDatagram(damaged, route, keys.h1.publicKey)).toBeUndefined();
    expect(decodeDatagram(bytes.subarray(0, index), route, keys.h1.publicKey)).toBeUndefined();
  }
});

function channelOf(self: "h1" | "h2") {
  const seen: string[] = [];
  const channel = new LeaseChannel(
    { fleet: "f", self, signer: keys[self].privateKey },
    {
      receive: (from, message) => {
        seen.push(`${message.kind} from ${from}`);
        return message.kind === "extend" ? { ...message, kind: "extended" } : undefined;
      },
      onProbed: (host) => seen.push(`probed ${host}`),
      onListenFailed: (_, code) => seen.push(code),
    },
  );
  onTestFinished(() => channel.close());
  return { channel, seen };
}

test("exchanges a request and its reply over the working address, after retrying a port that was in use", async () => {
  const [silent, working] = [ownLoopback(), ownLoopback()].map((ip) => ({ ip, port: 7946 }));
  if (silent === undefined || working === undefined) throw new Error("no addresses");
  const [h1, h2] = [channelOf("h1"), channelOf("h2")];
  h1.channel.setPeers([{ host: "h2", publicKey: keys.h2.publicKey, endpoints: [silent, working] }]);
  h2.channel.setPeers([{ host: "h1", publicKey: keys.h1.publicKey, endpoints: [] }]);
  const other = createSocket("udp4").bind(working.port, working.ip);
  await once(other, "listening");
  h2.channel.listen([working]);
  await expect.poll(() => h2.seen).toEqual(["EADDRINUSE"]);
  await once(other.close(), "close");
  h2.channel.listen([working]);
  const probed = () => {
    h1.channel.probe(["h2"]);
    return h1.seen;
  };
  await expect.poll(probed).toContain("probed h2");
  h1.channel.send("h2", request);
  await expect.poll(() => h1.seen).toContain("extended from h2");
  expect(h2.seen).toEqual(["EADDRINUSE", "extend from h1"]);
});

test.each([
  ["/ip4/192.0.2.7/tcp/7946", [{ ip: "192.0.2.7", port: 7946 }]],
  ["/ip6zone/eth0/ip6/fe80::1/tcp/1", [{ ip: "fe80::1%eth0", port: 1 }]],
  ["/dns4/localhost/tcp/7946", [{ ip: "127.0.0.1", port: 7946 }]],
  ["/ip4/0.0.0.0/tcp/0", []],
])("derives the UDP endpoints of %s", async (address, expected) => {
  expect(await endpointsOf(address)).toEqual(expected);
});
