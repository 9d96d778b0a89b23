import type { PingResult } from "@berth/drivers/guest-probes";
import { expect, test } from "vitest";
import { type Excuses, evaluateSilence, noSilence, type SilenceInput } from "../../src/status/health/agent-silence.ts";

const excuses: Excuses = {
  isPaused: false,
  isMigrating: false,
  isHeld: false,
  isStopping: false,
  isStorageLost: false,
  isHypervisorDown: false,
};
const ping = (result: PingResult, second: number, activity = 0) => ({
  ping: { result, activity, sentMs: second * 1_000 },
});

/** The timeout is 30 s and the guest agent responds until second 9. `change` returns null to skip an evaluation. */
function restartAt(change: (second: number) => Partial<SilenceInput> | null | false = () => false): number | undefined {
  let silence = noSilence(0);
  for (let second = 1; second < 500; second += 1) {
    const changed = change(second);
    if (changed === null) continue;
    const usual = { nowMs: second * 1_000, timeoutMs: 30_000, excuses };
    const verdict = evaluateSilence(silence, {
      ...usual,
      ...ping(second < 10 ? "answered" : "silent", second - 1),
      ...changed,
    });
    if (verdict.restart) return second;
    silence = verdict.silence;
  }
  return undefined;
}

test("restarts a guest once its guest agent has been unresponsive for the whole timeout", () => {
  expect(restartAt()).toBe(40);
});

test("never restarts a guest whose guest agent has never responded", () => {
  expect(restartAt((second) => ping("silent", second - 1))).toBeUndefined();
});

test("one response resets the timeout", () => {
  expect(restartAt((second) => second === 39 && ping("answered", 38))).toBe(70);
});

test.each(Object.keys(excuses))("the timeout does not run while %s", (excuse) => {
  expect(restartAt((second) => second >= 20 && second < 100 && { excuses: { ...excuses, [excuse]: true } })).toBe(130);
});

test("the timeout does not run while Berth's agent is stalled", () => {
  expect(restartAt((second) => (second >= 20 && second < 100 ? null : false))).toBe(131);
});

test("other libvirt errors do not count as a missing response", () => {
  expect(restartAt((second) => second >= 20 && ping("unknown", second - 1))).toBeUndefined();
  expect(restartAt((second) => second === 39 && ping("unknown", 38))).toBe(70);
});

test("the timeout does not run while libvirtd delays a ping", () => {
  const late = (second: number) => (second < 100 ? { ping: undefined } : second === 100 && ping("silent", 19));
  expect(restartAt((second) => second >= 20 && late(second))).toBe(131);
});

test("ignores a ping that overlapped a pause", () => {
  const paused = { excuses: { ...excuses, isPaused: true } };
  expect(restartAt((second) => (second === 20 ? paused : second === 21 && ping("silent", 17)))).toBe(52);
});

test("the timeout runs from the last disk request or sent packet", () => {
  const everyTwenty = (second: number) => Math.floor(Math.min(second, 200) / 20);
  expect(restartAt((second) => second >= 10 && ping("silent", second - 1, everyTwenty(second)))).toBe(230);
});

test("a guest whose activity cannot be read does not count as idle", () => {
  expect(restartAt((second) => second >= 10 && { ping: { result: "silent", sentMs: second * 1_000 } })).toBeUndefined();
});
