import { expect, test } from "vitest";
import { profiles } from "../../src/base/profile.ts";
import type { RenewReply } from "../../src/formats/messages.ts";
import { LeaseLapses } from "../../src/holder/lease-lapses.ts";
import { productionRules } from "../../src/rules/rules.ts";

const config = { number: 1, voters: ["a", "b", "c"].map((voter) => ({ voter, host: voter })), profile: profiles.lan };
const at = (ms: number) => ({ bootMs: ms, monoMs: ms });
const never = Number.NEGATIVE_INFINITY;

/** Each reply is the voter, the time of its request, and what is left of its grant to h1. It takes 10 ms. */
type Reply = readonly [voter: string, sentMs: number, remainingMs: number];

test.each<[string, readonly Reply[], number]>([
  [
    "two replies of each of a majority",
    [
      ["a", 0, 0],
      ["b", 0, 0],
      ["a", 1000, 0],
      ["b", 1000, 0],
    ],
    1000,
  ],
  [
    "one reply of each voter",
    [
      ["a", 0, 0],
      ["b", 0, 0],
      ["c", 0, 0],
    ],
    never,
  ],
  [
    "a minority",
    [
      ["a", 0, 0],
      ["a", 1000, 0],
      ["a", 2000, 0],
    ],
    never,
  ],
  [
    "grants that are about to expire",
    [
      ["a", 0, 1],
      ["b", 0, 1],
      ["a", 1000, 1],
      ["b", 1000, 1],
    ],
    never,
  ],
  [
    "voters whose grants expire in turn",
    [
      ["a", 0, 0],
      ["a", 1000, 0],
      ["b", 2000, 0],
      ["b", 3000, 0],
    ],
    never,
  ],
  [
    "replies between which a whole lease fits",
    [
      ["a", 0, 0],
      ["b", 0, 0],
      ["a", 6000, 0],
      ["b", 6000, 0],
    ],
    never,
  ],
  [
    "a voter that has granted a lease in between",
    [
      ["a", 0, 0],
      ["b", 0, 0],
      ["b", 500, 900],
      ["a", 1000, 0],
      ["b", 1000, 0],
    ],
    never,
  ],
])("the lapse of a lease, judged by %s", (_title, replies, lapsedMs) => {
  const lapses = new LeaseLapses(productionRules);
  for (const [voter, sentMs, remainingMs] of replies) {
    const reply = { voter, late: [{ host: "h1", inc: 1, remainingMs }] } as unknown as RenewReply;
    lapses.learn(reply, at(sentMs), config, at(sentMs + 10));
  }
  expect(lapses.lapsedMs("h1")).toBe(lapsedMs);
});
