import { gossipsub } from "@libp2p/gossipsub";
import { identify } from "@libp2p/identify";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { createLibp2p } from "libp2p";
import { expect, it, onTestFinished, vi } from "vitest";
import {
  alignHeartbeat,
  meshPeers,
  reopenStream,
  setMeshDegree,
  takeOverScoreDecay,
} from "../../src/patches/gossipsub.ts";

const topic = "guests";

async function startNode(options: Parameters<typeof gossipsub>[0] = {}) {
  const node = await createLibp2p({
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), gossip: gossipsub(options) },
  });
  onTestFinished(() => node.stop());
  node.services.gossip.subscribe(topic);
  return node;
}

function useFakeTimers(): void {
  vi.useFakeTimers({ now: 1_000_250, toFake: ["Date", "setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
}

it("the mesh adapts to a degree that is set while gossipsub runs", async () => {
  const empty = { D: 0, Dlo: 0, Dhi: 6, Dout: 0, heartbeatInterval: 20 };
  const [here, there] = [await startNode(empty), await startNode(empty)];
  const { gossip } = here.services;
  await here.dial(there.getMultiaddrs());
  await expect.poll(() => gossip.getSubscribers(topic)).toHaveLength(1);
  expect(meshPeers(gossip, topic)).toEqual([]);
  setMeshDegree(gossip, { D: 3, Dlo: 2, Dhi: 6, Dout: 0 });
  await expect.poll(() => meshPeers(gossip, topic)).toEqual([there.peerId.toString()]);
});

it("a stream that gossipsub failed to open is opened on request", async () => {
  const [here, there] = [await startNode(), await startNode()];
  const { protocols } = here.services.gossip;
  const connection = await here.dial(there.getMultiaddrs());
  const newStream = connection.newStream.bind(connection);
  let isBusy = true;
  let failures = 0;
  connection.newStream = async (wanted, options) => {
    if (!isBusy || ![wanted].flat().some((protocol) => protocols.includes(protocol))) return newStream(wanted, options);
    failures += 1;
    throw new Error("timed out");
  };
  // The peer learns of a subscription only through this host's outbound gossip stream.
  const subscribers = () => there.services.gossip.getSubscribers(topic);
  await expect.poll(() => failures > 0 && here.services.gossip.getSubscribers(topic).length > 0).toBe(true);
  await expect.poll(async () => (await here.peerStore.get(there.peerId)).protocols).toContain(protocols[0]);
  expect(subscribers()).toEqual([]);
  isBusy = false;
  reopenStream(here.services.gossip, there.peerId, connection);
  await expect.poll(subscribers).toHaveLength(1);
});

it("aligned heartbeats fire on whole seconds", async () => {
  useFakeTimers();
  const { gossip } = (await startNode()).services;
  const beats: number[] = [];
  gossip.addEventListener("gossipsub:heartbeat", () => beats.push(Date.now()));
  alignHeartbeat(gossip);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(beats.slice(1)).toEqual([1_001_000, 1_002_000, 1_003_000]);
});

it("after the decay timer is taken over, scores decay only when the caller calls decay", async () => {
  useFakeTimers();
  const { gossip } = (await startNode()).services;
  const refresh = vi.spyOn((gossip as unknown as { score: { refreshScores(): void } }).score, "refreshScores");
  await vi.advanceTimersByTimeAsync(1_000);
  expect(refresh).toHaveBeenCalledTimes(1);
  const { intervalMs, decay } = takeOverScoreDecay(gossip);
  expect(intervalMs).toBe(1_000);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(refresh).toHaveBeenCalledTimes(1);
  decay();
  expect(refresh).toHaveBeenCalledTimes(2);
});
