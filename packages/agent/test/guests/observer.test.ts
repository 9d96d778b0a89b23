import { describe, expect, test } from "vitest";
import type { HostLook } from "../../src/guests/host-hypervisors.ts";
import { Observer } from "../../src/guests/observer.ts";

const look: HostLook = { observation: { domains: [], networks: [] }, byUri: new Map() };

/** Creates an observer whose polls the test resolves, and a log of its callbacks. */
function observer(idleMs = 60_000) {
  const told: string[] = [];
  const asked: PromiseWithResolvers<HostLook>[] = [];
  const observing = new Observer({
    look: () => {
      told.push("asked");
      const question = Promise.withResolvers<HostLook>();
      asked.push(question);
      return question.promise;
    },
    onLook: () => void told.push("list"),
    onReach: (problem) => void (problem === undefined ? undefined : told.push(`problem: ${problem}`)),
    idleMs: () => idleMs,
  });
  return { observing, told, asked };
}

describe("the observer", () => {
  test("delivers a poll result before an action that ended during the poll, and then polls again", async () => {
    const { observing, told, asked } = observer();
    observing.request();
    await expect.poll(() => asked.length).toBe(1);
    observing.actEnded(() => told.push("act ended"));
    expect(told).toEqual(["asked"]);
    asked[0]?.resolve(look);
    await expect.poll(() => told).toEqual(["asked", "list", "act ended", "asked"]);
    observing.stop();
  });

  test("reports the end of an action immediately if no poll is in progress, and starts a poll", async () => {
    const { observing, told } = observer();
    observing.actEnded(() => told.push("act ended"));
    expect(told).toEqual(["act ended"]);
    await expect.poll(() => told).toEqual(["act ended", "asked"]);
    observing.stop();
  });

  test("runs one poll at a time, however many are requested", async () => {
    const { observing, told, asked } = observer();
    for (let time = 0; time < 5; time += 1) observing.request();
    await expect.poll(() => asked.length).toBe(1);
    for (let time = 0; time < 5; time += 1) observing.request();
    asked[0]?.resolve(look);
    await expect.poll(() => told).toEqual(["asked", "list", "asked"]);
    observing.stop();
  });

  test("reports the ends of actions even if the poll fails, and retries the poll", async () => {
    const { observing, told, asked } = observer();
    observing.request();
    await expect.poll(() => asked.length).toBe(1);
    observing.actEnded(() => told.push("act ended"));
    asked[0]?.reject(new Error("gone"));
    await expect.poll(() => told).toEqual(["asked", "problem: gone", "act ended", "asked"]);
    observing.stop();
  });

  test("polls periodically while idle", async () => {
    const { observing, told, asked } = observer(10);
    observing.request();
    await expect.poll(() => asked.length).toBe(1);
    asked[0]?.resolve(look);
    await expect.poll(() => told).toEqual(["asked", "list", "asked"]);
    observing.stop();
  });
});
