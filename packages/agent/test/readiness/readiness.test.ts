import type { StartObstacle } from "@berth/claims";
import { maxNoticeLength } from "@berth/p2p/agent-notice";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { immediately } from "@berth/records/task";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { deliver, peer } from "../core/host-context.ts";
import { readinessHost } from "./readiness-host.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function host(uri = "qemu:///system") {
  const world = { lacks: new Map<string, string>(), answers: true, checks: [] as string[] };
  const made = readinessHost(uri, () => ({
    run: (guests, report) =>
      immediately(() => {
        world.checks.push(...guests);
        const verdict = (guest: string, why = world.lacks.get(guest)) => (why === undefined ? why : { guest, why });
        report(guests, new Map(world.answers ? guests.map((guest) => [guest, verdict(guest)]) : []));
      }),
  }));
  const advance = (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      made.time.ms += 1_000;
      made.readiness.tick();
      vi.advanceTimersByTime(1_000);
    }
  };
  const lastFed = () => made.fed.at(-1) as { host: string; obstacles: StartObstacle[] } | undefined;
  return { ...made, world, pass: advance, lastFed };
}

it("blocks a new guest immediately, and unblocks it after its first check", () => {
  const { setPolicy, lastFed, sent } = host();
  setPolicy([guestPromise("web")]);
  expect(lastFed()).toMatchObject({ host: "h2", obstacles: [{ guest: "web", kind: "unchecked" }] });
  vi.advanceTimersByTime(1);
  expect(lastFed()?.obstacles).toEqual([]);
  expect(sent.at(-1)).toEqual({ to: "*", notice: { kind: "readiness", obstacles: [] } });
});

it("runs no checks if the driver has no readiness check", () => {
  const { setPolicy, pass: advance, fed, world } = host("embedded:///");
  setPolicy([guestPromise("web")]);
  advance(60);
  expect([fed, world.checks]).toEqual([[], []]);
});

it("checks a guest every few seconds while its obstacle is new or keeps it off, and rarely otherwise", () => {
  const { setPolicy, pass: advance, world, lastFed, peers } = host();
  world.lacks.set("db", "no bridge");
  setPolicy([guestPromise("web"), guestPromise("db")]);
  advance(60);
  const count = (name: string) => world.checks.filter((guest) => guest === name).length;
  expect([count("web"), count("db")]).toEqual([3, 13]);
  advance(60);
  expect([count("web"), count("db")]).toEqual([5, 15]);
  peers[0] = peer("h1", { state: "down" });
  world.lacks.clear();
  advance(5);
  expect(lastFed()?.obstacles).toEqual([]);
});

it("keeps its results while the hypervisor does not respond", () => {
  const { setPolicy, pass: advance, world, fed } = host();
  world.lacks.set("db", "no bridge");
  setPolicy([guestPromise("web"), guestPromise("db")]);
  advance(1);
  const before = fed.length;
  world.answers = false;
  advance(60);
  expect(fed).toHaveLength(before);
});

it("rechecks a lost host's guests immediately, and fits thousands of obstacles into one notice", () => {
  const { setPolicy, pass: advance, world, readiness, sent, peers, lastFed } = host();
  const promises = Array.from({ length: 2_000 }, (_, index) => guestPromise(`guest-${index}`));
  setPolicy(promises);
  advance(1);
  for (const { name } of promises) world.lacks.set(name, "x".repeat(500));
  peers[0] = peer("h1", { state: "down" });
  readiness.onPeerDown("h1");
  advance(1);
  const notice = noticeSchema.parse(sent.at(-1)?.notice);
  expect(notice).toHaveProperty("obstacles.length", 2_000);
  expect(JSON.stringify(notice).length).toBeLessThan(maxNoticeLength);
  world.lacks.clear();
  advance(6);
  expect(lastFed()?.obstacles).toEqual([]);
});

it("passes a peer's result to the protocol", () => {
  const { service, lastFed } = host();
  const obstacles = [{ guest: "web", why: "no bridge" }];
  deliver(service, "h1", { kind: "readiness", obstacles });
  service.onPeerUp("h1");
  expect(lastFed()).toMatchObject({ host: "h1", obstacles });
});
