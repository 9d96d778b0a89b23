import { expect, test } from "vitest";
import { HostLoop } from "../src/loop/host-loop.ts";
import type { Ready } from "../src/ready.ts";

/** A voter whose disk has not ended the writes of twenty promises. */
function busyVoter(fenceMs = 4_000) {
  const sent: string[] = [];
  const writes: (() => void)[] = [];
  let ready = {};
  const now = { bootMs: 0, monoMs: 0 };
  const loop = new HostLoop({
    machine: { step: () => {}, takeReady: () => ready as Ready },
    ports: {
      now: () => now,
      fenceMs: () => fenceMs,
      persist: (_, done) => writes.push(done),
      stored: () => {},
      wakeAt: () => {},
      feed: () => {},
      act: () => {},
      note: () => {},
      failed: (error) => expect.unreachable(String(error)),
      send: ({ message }) => sent.push(message.kind),
    },
  });
  const answer = (kind: string, ...records: string[]) => {
    const persist = records.map((record) => ({ kind: record }));
    ready = { notes: [], act: [], persist, send: [{ to: "h2", message: { kind } }] };
    loop.handle({ kind: "wake" });
  };
  for (let n = 0; n < 20; n += 1) answer("prepare-reply", "voter-register");
  return { now, sent, writes, answer };
}

test("renewals and their answers pass the writes of claims, once, and nothing else does", () => {
  const { sent, writes, answer } = busyVoter();
  answer("accept-reply");
  answer("renew-reply");
  answer("renew");
  expect(sent).toEqual(["renew-reply", "renew"]);
  for (const done of writes) done();
  expect(sent).toEqual(["renew-reply", "renew", ...Array(20).fill("prepare-reply"), "accept-reply"]);
});

test.each([
  [4_000, 8_000],
  [30_000, 30_000],
])("under a lease of %i ms, a host whose disk is stuck stops renewing after %i ms", (fenceMs, stuckMs) => {
  const { now, sent, answer } = busyVoter(fenceMs);
  now.bootMs = stuckMs;
  answer("renew");
  now.bootMs += 1;
  answer("renew");
  expect(sent).toEqual(["renew"]);
});

test.each(["voter-host", "voter-holds", "voter-active", "config", "identity"])(
  "it waits for a write of %s, its own or an earlier one",
  (record) => {
    const { sent, writes, answer } = busyVoter();
    answer("renew-reply", record);
    answer("renew-reply");
    expect(sent).toEqual([]);
    for (const done of writes) done();
    expect(sent.slice(20)).toEqual(["renew-reply", "renew-reply"]);
  },
);
