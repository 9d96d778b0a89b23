/** An unresponsive peer's connection is closed if the path is broken, and kept if its kernel acknowledges data. */
import { createServer, connect as dial, type Socket } from "node:net";
import type { Connection } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { describe, expect, it } from "vitest";
import {
  type DeliveryState,
  deliveryStateAt,
  parseKernelAcks,
  readKernelAcks,
} from "../../src/failure-detection/kernel-acks.ts";
import { PeerRecord } from "../../src/failure-detection/peer-record.ts";
import { SilentLinks } from "../../src/failure-detection/silent-links.ts";

const table = `
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F0A 0200000A:C350 01 00000000:00000000 00:00000000 00000000     0        0 1 1 0 20 4 30 10 -1
   1: 0100007F:1F0A 0300000A:C350 01 0000003A:00000000 01:00000014 00000003     0        0 2 1 0 20 4 30 10 -1
   2: 0100007F:1F0A 0400000A:C350 06 00000000:00000000 03:00000014 00000000     0        0 0 3 0
   3: 0100007F:1F0A 0600000A:C350 01 0000003A:00000000 01:00000014 00000000     0        0 2 1 0 20 4 30 10 -1
   4: 0100007F:1F0B 0600000A:C350 01 00000000:00000000 00:00000000 00000000     0        0 2 1 0 20 4 30 10 -1
   5: 0100007F:1F0A 0700000A:C350 01 00001A00:00000000 01:00000014 00000002     0        0 2 1 0 20 4 30 10 -1
  sl  local_address                         remote_address                        st tx_queue rx_queue tr tm->when
   0: 0000000000000000FFFF00000100007F:1F0A 0000000000000000FFFF00000500000A:C350 01 00000000:00000000 00:00000000
   1: B80D0120000000000000000001000000:1F0A B80D0120000000000000000002000000:C350 01 00000000:00000000 00:00000000
`;

describe("the kernel's TCP table", () => {
  it.each([
    ["/ip4/10.0.0.2/tcp/50000", "arrived"],
    ["/ip4/10.0.0.3/tcp/50000", "repeated"],
    ["/ip4/10.0.0.7/tcp/50000", "repeated-large"],
    // Two connections, one of which has unacknowledged data.
    ["/ip4/10.0.0.6/tcp/50000", "under-way"],
    // The connection is no longer established.
    ["/ip4/10.0.0.4/tcp/50000", undefined],
    // An IPv4 peer of a dual-stack socket.
    ["/ip4/10.0.0.5/tcp/50000", "arrived"],
    ["/ip6/2001:db8::2/tcp/50000", "arrived"],
    ["/ip6/2001:0db8:0:0::2/tcp/50000", "arrived"],
    ["/ip4/10.0.0.2/tcp/50001", undefined],
    ["/dns4/host2/tcp/50000", undefined],
  ])("gives the delivery state of %s as %s", (remote, delivery) => {
    expect(deliveryStateAt(parseKernelAcks(table), multiaddr(remote))).toBe(delivery);
  });

  it("reports data as delivered even if the receiving process does not read it", async () => {
    const held: Socket[] = [];
    const server = createServer((socket) => held.push(socket.pause()));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = server.address();
    if (address === null || typeof address === "string") throw new RangeError("the server has no TCP port");
    const client = dial(address.port, "127.0.0.1");
    await new Promise((resolve) => client.write("heartbeat", resolve));
    const remote = multiaddr(`/ip4/127.0.0.1/tcp/${address.port}`);
    await expect.poll(async () => deliveryStateAt(await readKernelAcks(), remote)).toBe("arrived");
    for (const socket of [client, ...held]) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  });
});

describe("the link of an unresponsive peer", () => {
  const remote = "10.0.0.2 50000";

  function silentPeer(delivery: DeliveryState | undefined) {
    const closesMs: number[] = [];
    let nowMs = 0;
    let reads = 0;
    const remoteAddr = multiaddr("/ip4/10.0.0.2/tcp/50000");
    const connection = { remoteAddr, abort: () => closesMs.push(nowMs) } as unknown as Connection;
    const acks = { arrival: delivery };
    const links = new SilentLinks({
      timing: { suspectMs: 1_000, keptMs: 4_000 },
      connections: () => (closesMs.length > 0 ? [] : [connection]),
      readAcks: async () => {
        reads += 1;
        return new Map(acks.arrival === undefined ? [] : [[remote, acks.arrival]]);
      },
    });
    const record = new PeerRecord({ hostId: "h1", peerId: "p1", addresses: [], role: "voter" }, 0);
    record.up(0, [], false);
    record.down(0, "silent", 0);
    const advance = async (ms: number) => {
      for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 100) {
        links.check(record, nowMs);
        await new Promise((resolve) => setImmediate(resolve));
      }
    };
    const closeEarly = () => links.closeIfRetransmitting(record, connection, nowMs, 500);
    return { cutEarly: closeEarly, acks, cutsMs: closesMs, pass: advance, record, reads: () => reads };
  }

  it.each<[string, DeliveryState | undefined]>([
    ["the kernel is retransmitting", "repeated"],
    ["the kernel's table lacks the connection", undefined],
  ])("is closed immediately if %s", async (_, delivery) => {
    const { cutsMs: closesMs, pass: advance } = silentPeer(delivery);
    await advance(500);
    expect(closesMs).toEqual([0]);
  });

  it("is kept while the peer's kernel acknowledges data, up to a limit", async () => {
    const { cutsMs: closesMs, pass: advance, reads } = silentPeer("arrived");
    await advance(4_000);
    expect(closesMs).toEqual([]);
    expect(reads()).toBe(4);
    await advance(1_000);
    expect(closesMs).toEqual([4_000]);
  });

  it("is checked again at the next tick while an acknowledgment is pending", async () => {
    const { acks, cutsMs: closesMs, pass: advance } = silentPeer("under-way");
    await advance(300);
    expect(closesMs).toEqual([]);
    acks.arrival = "repeated";
    await advance(200);
    expect(closesMs).toEqual([300]);
  });

  it.each<[DeliveryState | undefined, number]>([
    ["repeated-large", 1],
    ["arrived", 0],
    [undefined, 0],
  ])("is closed before the peer is down only if the kernel retransmits: %s", async (delivery, cuts) => {
    const { cutsMs: closesMs, cutEarly: closeEarly } = silentPeer(delivery);
    await closeEarly();
    expect(closesMs).toHaveLength(cuts);
  });

  it("is closed if the path breaks while the link is being kept", async () => {
    const { acks, cutsMs: closesMs, pass: advance } = silentPeer("arrived");
    await advance(1_500);
    acks.arrival = "repeated";
    await advance(1_000);
    expect(closesMs).toEqual([2_000]);
  });
});
