import { expect, test } from "vitest";
import { Membership } from "../../src/base/membership.ts";
import { Outbox } from "../../src/base/outbox.ts";
import { BallotTime } from "../../src/claimant/ballot-time.ts";
import { productionRules as rules } from "../../src/rules/rules.ts";
import { configuration } from "../support/small-machine.ts";

const at = (ms: number) => ({ bootMs: ms, monoMs: ms });

/** The PREPARE of one ballot was sent to three voters at time 0. */
function asked() {
  const config = configuration(["v1", "v2", "v3"]);
  const open = new Set(["b"]);
  const time = new BallotTime(new Membership({ outbox: new Outbox({ rules }) }, { fleet: "f", config }), () => open);
  time.onSent("b", "prepare", at(0));
  const answer = (ms: number, ...voters: string[]) => {
    for (const voter of voters) time.onAnswer("b", "prepare", `disk-${voter}`, at(ms));
  };
  return { time, answer, open };
}

test("measures the majority, so one slow voter changes no timer but is named", () => {
  const { time, answer } = asked();
  answer(5, "v1", "v2");
  answer(2_000, "v3");
  expect(time.resendMs(at(2_000))).toBe(400);
  expect(time.claimMs(at(2_000))).toBe(0);
  expect([...time.slowVoters(at(2_000))]).toEqual([["disk-v3", 2_000]]);
});

test("stretches every timer when the majority is slow, and returns to the minimums after 30 s", () => {
  const { time, answer } = asked();
  const timers = (ms: number) => ({
    resend: time.resendMs(at(ms)),
    limit: time.limitMs(at(ms)),
    rival: time.rivalMs(at(ms)),
    claim: time.claimMs(at(ms)),
  });
  answer(5, "v1");
  answer(1_000, "v2");
  expect(timers(1_000)).toEqual({ resend: 2_000, limit: 6_000, rival: 3_000, claim: 8_000 });
  expect(timers(31_000)).toEqual({ resend: 400, limit: 4_000, rival: 0, claim: 0 });
});

test("learns from answers to a ballot that has ended, up to a ceiling", () => {
  const { time, answer, open } = asked();
  open.clear();
  answer(50_000, "v1", "v2");
  expect(time.measuredMs(at(50_000))).toBe(5_000);
  expect(time.resendMs(at(50_000))).toBe(5_000);
  expect(time.limitMs(at(50_000))).toBe(30_000);
});

test.each([
  ["a lost request", 405, 0],
  ["a slow answer", 700, 700],
])("recognizes %s by the time since the resend", (_what, answerMs, measuredMs) => {
  const { time, answer } = asked();
  time.onResent("b", at(400));
  answer(answerMs, "v1", "v2");
  expect(time.measuredMs(at(answerMs))).toBe(measuredMs);
});

test("waits longer for voters that answer renewals, but neither waits for unreachable ones nor calls them slow", () => {
  const { time, answer } = asked();
  answer(5, "v1");
  expect(time.limitMs(at(3_000))).toBe(4_000);
  expect(time.slowVoters(at(3_000)).size).toBe(0);
  time.onRenewalAnswer("disk-v2", at(2_500));
  expect(time.limitMs(at(3_000))).toBe(18_000);
  expect([...time.slowVoters(at(3_000))]).toEqual([["disk-v2", 3_000]]);
});

test("does not name a voter for one late answer once the ballot has ended", () => {
  const { time, answer, open } = asked();
  answer(1_000, "v1", "v2");
  open.clear();
  expect(time.slowVoters(at(1_000)).size).toBe(0);
});
