import { describe, expect, test } from "vitest";
import type { PollResult } from "../../src/guests/host-hypervisors.ts";
import { Observer } from "../../src/guests/observer.ts";

const pollResult: PollResult = { observation: { domains: [], networks: [] }, byUri: new Map() };

function observer(idleMs = 60_000) {
  const calls: string[] = [];
  const polls: PromiseWithResolvers<PollResult>[] = [];
  const observing = new Observer({
    poll: () => {
      calls.push("asked");
      const poll = Promise.withResolvers<PollResult>();
      polls.push(poll);
      return poll.promise;
    },
    onPoll: () => void calls.push("list"),
    onReachability: (problem) => void (problem === undefined ? undefined : calls.push(`problem: ${problem}`)),
    idleMs: () => idleMs,
  });
  return { observing, told: calls, asked: polls };
}

describe("the observer", () => {
  test("delivers a poll result before an action that ended during the poll, and then polls again", async () => {
    const { observing, told: calls, asked: polls } = observer();
    observing.request();
    await expect.poll(() => polls.length).toBe(1);
    observing.actionEnded(() => calls.push("act ended"));
    expect(calls).toEqual(["asked"]);
    polls[0]?.resolve(pollResult);
    await expect.poll(() => calls).toEqual(["asked", "list", "act ended", "asked"]);
    observing.stop();
  });

  test("reports the end of an action immediately if no poll is in progress, and starts a poll", async () => {
    const { observing, told: calls } = observer();
    observing.actionEnded(() => calls.push("act ended"));
    expect(calls).toEqual(["act ended"]);
    await expect.poll(() => calls).toEqual(["act ended", "asked"]);
    observing.stop();
  });

  test("runs one poll at a time, however many are requested", async () => {
    const { observing, told: calls, asked: polls } = observer();
    for (let time = 0; time < 5; time += 1) observing.request();
    await expect.poll(() => polls.length).toBe(1);
    for (let time = 0; time < 5; time += 1) observing.request();
    polls[0]?.resolve(pollResult);
    await expect.poll(() => calls).toEqual(["asked", "list", "asked"]);
    observing.stop();
  });

  test("reports the ends of actions even if the poll fails, and retries the poll", async () => {
    const { observing, told: calls, asked: polls } = observer();
    observing.request();
    await expect.poll(() => polls.length).toBe(1);
    observing.actionEnded(() => calls.push("act ended"));
    polls[0]?.reject(new Error("gone"));
    await expect.poll(() => calls).toEqual(["asked", "problem: gone", "act ended", "asked"]);
    observing.stop();
  });

  test("polls periodically while idle", async () => {
    const { observing, told: calls, asked: polls } = observer(10);
    observing.request();
    await expect.poll(() => polls.length).toBe(1);
    polls[0]?.resolve(pollResult);
    await expect.poll(() => calls).toEqual(["asked", "list", "asked"]);
    observing.stop();
  });
});
