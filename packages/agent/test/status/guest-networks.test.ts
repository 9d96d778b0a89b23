import type { PromisedGuest } from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { ObservedDomain } from "@berth/model";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { expect, test } from "vitest";
import { GuestNetworks } from "../../src/status/health/guest-networks.ts";
import { hostContext } from "../core/host-context.ts";

/** A host with running guests that have a DHCP lease. Their guest agents hang unless they are in `answering`. */
function host(count: number, answering: readonly string[] = []) {
  const context = hostContext();
  const names = Array.from({ length: count }, (_, index) => `g${index}`);
  const calls = { lease: 0, arp: 0, agent: 0 };
  const world: { lease: string; uplink?: string } = { lease: "192.0.2.7" };
  const guestProbes = {
    wiring: async () => ({ macs: ["52:54:00:00:00:01"], devices: ["br0"], isAgentConnected: true }),
    addresses: async (guest: string, source: keyof typeof calls) => {
      calls[source] += 1;
      if (source !== "agent") return [world.lease];
      return answering.includes(guest) ? ["192.0.2.99"] : Promise.reject();
    },
    ping: async (guest: string) => (answering.includes(guest) ? "answered" : "silent"),
  };
  const hypervisors = { of: async () => ({ guestProbes }) as unknown as Hypervisor };
  const service = new GuestNetworks({ ...context, hypervisors }, { problem: () => world.uplink });
  context.policy.guests = new Map(names.map((name) => [name, {} as PromisedGuest]));
  context.domains.observation = { what: { domains: [], networks: [] }, bootMs: 0 };
  const poll = (state: ObservedDomain["state"]) => {
    context.domains.byName = new Map(names.map((name) => [name, { name, state, run: 1 } as ObservedDomain]));
    service.onPolled();
  };
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      context.time.ms += 1_000;
      service.tick();
      await new Promise(setImmediate);
    }
  };
  poll("running");
  return { ...context, service, calls, world, poll, pass, last: () => context.sent.at(-1)?.notice };
}

test("addresses are published soon after a start and a resume, and withdrawn at a stop", async () => {
  const h = host(1);
  await h.pass(2);
  const notice = noticeSchema.parse(h.last());
  expect(notice).toEqual({ kind: "guest-networks", guests: [{ guest: "g0", addresses: ["192.0.2.7"] }] });
  await h.pass(600);
  h.world.lease = "192.0.2.8";
  h.service.onRestarted("g0");
  await h.pass(2);
  expect(h.last()).toMatchObject({ guests: [{ addresses: ["192.0.2.8"] }] });
  h.poll("shutoff");
  await h.pass(1);
  expect(h.last()).toMatchObject({ guests: [] });
});

test("hung guest agents get only pings and do not hide DHCP addresses, and idle guests are read four times an hour", async () => {
  const h = host(100);
  await h.pass(1_800);
  expect(h.last()).toHaveProperty("guests.length", 100);
  const before = { lease: h.calls.lease, sent: h.sent.length };
  await h.pass(3_600);
  expect([h.calls.agent, h.calls.lease - before.lease, h.sent.length]).toEqual([0, 400, before.sent]);
});

test("hung guest agents do not hide what another guest's agent reports", async () => {
  const h = host(6, ["g5"]);
  await h.pass(15);
  expect(h.last()).toHaveProperty("guests.5", { guest: "g5", addresses: ["192.0.2.99", "192.0.2.7"] });
});

test("a dead uplink is published and logged when it begins and ends", async () => {
  const h = host(1);
  h.world.uplink = "eth0 is down";
  await h.pass(12);
  expect(h.last()).toMatchObject({ guests: [{ deadUplink: "eth0 is down" }] });
  delete h.world.uplink;
  await h.pass(6);
  expect(h.last()).not.toHaveProperty("guests.0.deadUplink");
  expect(h.logged.map(({ code }) => code)).toEqual(["UPLINK_LOST", "UPLINK_BACK"]);
});

test("a request gets an address that the guest agent has had since the last read, and repeats no recent read", async () => {
  const answering: string[] = [];
  const h = host(1, answering);
  await h.pass(1_800);
  answering.push("g0");
  expect(await h.service.currentAddresses("g0")).toEqual(["192.0.2.99", "192.0.2.7"]);
  const before = { ...h.calls };
  expect(await h.service.currentAddresses("g0")).toHaveLength(2);
  expect(h.calls).toEqual(before);
  expect(await h.service.currentAddresses("other")).toBeUndefined();
});
