import { grantMs } from "@berth/claims";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { between } from "../../support/fleet/fabric.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { guestsOn, Incident } from "../../support/fleet/incident.ts";
import { executingOn, overlapsOf, type RunRecord } from "../../support/fleet/run-record.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;
const guests = [
  { name: "roam", disk: "locked" },
  { name: "pair", host: "h1|h2", disk: "unlocked" },
] as const;

beforeAll(async () => {
  fleet = await Fleet.start({ guests, later: ["twin"] });
});

// A cut that a failed test leaves behind would fail all later tests.
afterEach(() => fleet.heal());

afterAll(async () => {
  await fleet?.stop();
});

function othersThan(host: FleetHost): readonly string[] {
  return fleet.hosts.map(({ name }) => name).filter((name) => name !== host.name);
}

async function waitForFailover(guests: readonly string[], from: FleetHost): Promise<void> {
  await fleet.until(
    `${guests.join(", ")} elsewhere than on ${from.name}`,
    (record) => guests.every((guest) => othersThan(from).includes(executingOn(record, guest).join())),
    { withinMs: 30_000 },
  );
}

const namesOf = (texts: readonly string[]) => texts.map((text) => text.split(" ")[0] ?? "");

describe("a guest has exactly one copy", () => {
  it.each<[string, (owner: string, others: readonly string[]) => readonly { from: string; to: string }[]]>([
    ["unable to send (one-way)", (owner, others) => others.map((to) => ({ from: owner, to }))],
    ["unable to receive (one-way)", (owner, others) => others.map((from) => ({ from, to: owner }))],
  ])(
    "when its host is %s: the guest pauses and fails over, and the paused copy is destroyed after the heal",
    async (how, cuts) => {
      const owner = await fleet.ownerOf("pair");
      const guestsOnOwner = await guestsOn(fleet, owner.name);
      const incident = await Incident.begin(fleet, `${owner.name} ${how}`);
      incident.fault(await fleet.cut(cuts(owner.name, othersThan(owner))));
      await waitForFailover(namesOf(guestsOnOwner), owner);
      await fleet.heal();
      await incident.finish({ ended: guestsOnOwner, withinMs: 40_000 });
    },
  );

  it("when another host is partitioned: the owner is in the majority and the guest keeps running", async () => {
    const owner = await fleet.ownerOf("pair");
    const other = othersThan(owner).find((name) => name !== "h3") ?? "";
    const incident = await Incident.begin(fleet, `${other} partitioned, pair on ${owner.name}`);
    incident.fault(await fleet.partition([other], othersThan(fleet.host(other))));
    await fleet.pass(grantMs(fleet.profile) + 2_000);
    await fleet.heal();
    await incident.finish({ undisturbed: ["pair"], withinMs: 40_000 });
  });

  it("when only the link between two of three hosts is cut: both reach the third, and no guest pauses", async () => {
    const incident = await Incident.begin(fleet, "link between h1 and h2 cut, h3 reaches both");
    incident.fault(await fleet.partition(["h1"], ["h2"]));
    await fleet.pass(grantMs(fleet.profile) + 2_000);
    await fleet.heal();
    await incident.finish({ undisturbed: fleet.guests });
  });

  it("when the link of its host flaps", async () => {
    const owner = await fleet.ownerOf("pair");
    const incident = await Incident.begin(fleet, `link of ${owner.name} flaps`);
    incident.fault();
    for (let round = 0; round < 6; round += 1) {
      await fleet.partition([owner.name], othersThan(owner));
      await fleet.pass(round % 2 === 0 ? 700 : fleet.profile.fenceMs);
      await fleet.heal();
      await fleet.pass(400);
    }
    // Whether the guest fails over depends on timing.
    await incident.finish({ withinMs: 40_000 });
  });

  it("when every link fails: all guests pause, and resume on their hosts after the heal", async () => {
    const incident = await Incident.begin(fleet, "total outage");
    incident.fault(await fleet.cut(between(["h1"], ["h2", "h3"]).concat(between(["h2"], ["h3"]))));
    await fleet.until("every host pauses", (r) => fleet.guests.every((guest) => executingOn(r, guest).length === 0), {
      withinMs: 20_000,
    });
    await fleet.pass(grantMs(fleet.profile));
    incident.fault(await fleet.heal());
    await incident.finish();
  });
});

describe("a guest in gossip mode", () => {
  it("runs on both sides of a partition; after the heal the older copy stays and the other is suspended, then destroyed", async () => {
    fleet.setPolicy([...guests, { name: "twin", meta: ["mode=gossip", "on_isolated=run"] }]);
    const first = await fleet.ownerOf("twin");
    const incident = await Incident.begin(fleet, `twin in gossip mode, ${first.name} partitioned`);
    await fleet.partition([first.name], othersThan(first));
    const runsTwice = (record: RunRecord) => executingOn(record, "twin").length === 2;
    const twice = await fleet.until("each side executes twin", runsTwice, { withinMs: 60_000 });
    const [second = ""] = executingOn(twice, "twin").filter((host) => host !== first.name);
    const healMs = await fleet.heal();
    incident.fault(healMs);
    const ended = [`twin on ${second}`];
    const { record } = await incident.finish({ ended, overlapMaxMs: 60_000, withinMs: 40_000 });
    expect(executingOn(record, "twin")).toEqual([first.name]);
    expect(overlapsOf(record.spans, incident.sinceMs).filter(({ guest }) => guest !== "twin")).toEqual([]);
    const halts = record.events.filter(({ guest, event, atMs }) => {
      return guest === "twin" && atMs >= healMs && (event === "suspended" || event === "stopped");
    });
    expect(halts.map(({ event, host }) => `${event} on ${host}`)).toEqual([
      `suspended on ${second}`,
      `stopped on ${second}`,
    ]);
  });
});
