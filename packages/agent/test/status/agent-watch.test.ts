import type { PromisedGuest } from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { ObservedDomain } from "@berth/model";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { expect, test } from "vitest";
import { AgentWatch } from "../../src/status/health/agent-watch.ts";
import { hostContext } from "../core/host-context.ts";

/** A host with the running guest db, whose guest agent answers until the test ends that. */
function host({ hasAgent = true, byDefault = undefined as number | undefined, tag = undefined as number | undefined }) {
  const context = hostContext();
  const guest = { answers: hasAgent, works: false, activity: 0, run: 1, pings: 0, restarts: 0 };
  const withAgent = new Set(hasAgent ? ["db"] : []);
  const guestProbes = {
    ping: async () => (++guest.pings && guest.answers ? "answered" : "silent"),
    activity: async () => (guest.works ? ++guest.activity : guest.activity),
  };
  const watch = new AgentWatch({
    ...context,
    agent: { guestRules: {}, guestDefaults: { agentTimeoutSeconds: byDefault } },
    policy: {
      guests: new Map([["db", {} as PromisedGuest]]),
      promises: new Map([["db", { placement: { agentTimeoutSeconds: tag } }]]),
    },
    ownership: { standing: () => ({}), guest: () => ({ owned: true, phase: "running" }) },
    hypervisors: { of: async () => ({ guestProbes }) as unknown as Hypervisor },
    guests: { actions: new Map() },
    guestNetworks: { withAgent },
    protocol: {
      handle() {
        Object.assign(guest, { run: guest.run + 1, restarts: guest.restarts + 1 });
        withAgent.clear();
      },
    },
  } as never);
  context.domains.observation = { what: { domains: [], networks: [] }, bootMs: 0 };
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      context.time.ms += 1_000;
      context.domains.byName = new Map([["db", { name: "db", state: "running", run: guest.run } as ObservedDomain]]);
      watch.onPolled();
      watch.tick();
      await new Promise(setImmediate);
    }
    const report = watch.report();
    if (report !== undefined) expect(noticeSchema.parse(report)).toEqual(report);
    return report?.guests.map(({ isHung }) => (isHung ? "hung" : "working")).join() ?? "";
  };
  return { guest, pass };
}

test("a guest that halts is reported within two minutes, is left running, and is cleared by an answer", async () => {
  const { guest, pass } = host({});
  expect(await pass(100)).toBe("");
  guest.answers = false;
  expect([await pass(55), await pass(65), await pass(3_600), guest.restarts]).toEqual(["", "hung", "hung", 0]);
  guest.answers = true;
  expect(await pass(35)).toBe("");
});

test("a guest that works without its guest agent counts as hung only after ten idle minutes", async () => {
  const { guest, pass } = host({});
  await pass(10);
  Object.assign(guest, { answers: false, works: true });
  expect(await pass(120)).toBe("working");
  guest.works = false;
  expect([await pass(500), await pass(200)]).toEqual(["working", "hung"]);
});

test("a guest that never had a guest agent is neither reported nor restarted", async () => {
  const [plain, tagged] = [host({ hasAgent: false, byDefault: 10 }), host({ hasAgent: false, tag: 10 })];
  expect([await plain.pass(1_000), await tagged.pass(1_000)]).toEqual(["", ""]);
  expect([plain.guest.pings, tagged.guest.restarts]).toEqual([0, 0]);
});

test("a guest that hung before Berth's agent started is reported, but not restarted", async () => {
  const { guest, pass } = host({ tag: 10 });
  guest.answers = false;
  expect([await pass(120), guest.restarts]).toEqual(["hung", 0]);
});

test("the fleet's default restarts a hung guest, which is reported if it then hangs during its boot", async () => {
  const { guest, pass } = host({ byDefault: 20 });
  await pass(10);
  guest.answers = false;
  expect([await pass(300), guest.restarts]).toEqual(["", 1]);
  expect([await pass(400), guest.restarts]).toEqual(["hung", 1]);
});

test("the tag agent_timeout=never exempts a guest from the fleet's default", async () => {
  const { guest, pass } = host({ byDefault: 20, tag: 0 });
  await pass(10);
  guest.answers = false;
  expect([await pass(300), guest.restarts]).toEqual(["hung", 0]);
});
