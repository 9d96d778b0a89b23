import { type Configuration, createHost, profiles } from "@berth/claims";
import { linkFrameSchema } from "@berth/p2p/schemas/frame-schema";
import { decodeFrame, encodeFrame, frameBytesMax } from "@berth/p2p/schemas/wire-codec";
import { expect, test } from "vitest";
import { placementKey } from "../src/placement-key.ts";

function classOf(guest: number): string {
  return Array.from({ length: 50 }, (_, index) => `kvm_${index}_dc${guest}_example_com`).join("|");
}

test("a host that matches thousands of long classes advertises them in a message that peers accept", () => {
  const voters = [{ voter: "disk", host: "h1" }];
  const config: Configuration = { number: 1, voters, profile: profiles.lan };
  const host = createHost({ host: "h1", fleet: "test", seed: 1, hypervisor: true });
  const now = { bootMs: 1_000, monoMs: 1_000 };
  const guests = Array.from({ length: 2_000 }, (_, index) => ({
    ...({ guest: `g${index}`, uuid: "", mode: "quorum", onIsolated: { kind: "pause" }, wanted: "running" } as const),
    ...({ keep: "longest_running", classMatch: true, eligible: true, memoryKib: 1_024 } as const),
    placementKey: placementKey(classOf(index)),
  }));
  host.step({ kind: "start", durable: [], bootId: "boot", config, nonce: "n" }, now);
  host.step({ kind: "policy", guests }, now);
  host.step({ kind: "observed", guests: [] }, now);
  const pushes = host.takeReady().send.flatMap(({ message }) => (message.kind === "gossip-push" ? [message] : []));
  const adverts = pushes.flatMap((push) => push.entries.filter(({ body }) => body?.kind === "host"));
  expect(adverts).toHaveLength(1);
  const message = { ...pushes[0], kind: "gossip-push", entries: adverts } as const;
  const bytes = encodeFrame({ t: "message", m: message });
  expect(bytes.length).toBeLessThan(frameBytesMax);
  expect(decodeFrame(bytes, linkFrameSchema).kind).toBe("ok");
});
