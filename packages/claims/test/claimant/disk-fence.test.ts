/** A guest whose former host may still write starts elsewhere only once that host is fenced from its disks. */
import { expect, test } from "vitest";
import { after, grantMs, type PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4", "h5"];

function steady(diskFence: NonNullable<PromisedGuest["diskFence"]>) {
  const fleet = new SmallFleet({ hosts, voters: hosts, guests: [{ ...promised("g"), diskFence }] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(6_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

const ownerOf = (fleet: SmallFleet) =>
  hosts.find((host) => {
    const view = fleet.view(host);
    return (view?.leaseRemainingMs ?? 0) > 0 && view?.guests.some(({ guest, owned }) => guest === "g" && owned);
  });

const fences = (fleet: SmallFleet, host: string) =>
  fleet.machine(host).actions.filter((action) => action.startsWith("fence"));
const notes = (fleet: SmallFleet, code: string) =>
  [...fleet.machines.values()].flatMap((machine) => machine.notes.filter((note) => note.code === code));

test("fences the former owner from the disks before the start, and only the latest owner at the next failover", () => {
  const { fleet, owner } = steady("command");
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  const next = fleet.running("g")[0] ?? "";
  const { actions } = fleet.machine(next);
  expect(fences(fleet, next)).toEqual([`fence-disk g from ${owner}`]);
  expect(actions.indexOf(`fence-disk g from ${owner}`)).toBeLessThan(actions.indexOf("start-paused g"));
  fleet.advance(3_000);
  fleet.powerOff(next);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fences(fleet, fleet.running("g")[0] ?? "")).toEqual([`fence-disk g from ${next}`]);
});

test("a second failover before the first start fences both former owners from the disks, even after an agent restart", () => {
  const { fleet, owner } = steady("command");
  for (const host of hosts) fleet.machine(host).hanging.add("fence-disk");
  fleet.powerOff(owner);
  fleet.advanceUntil(() => ownerOf(fleet) !== undefined, 15_000);
  const second = ownerOf(fleet) ?? "";
  fleet.powerOff(second);
  fleet.advanceUntil(() => ![undefined, owner, second].includes(ownerOf(fleet)), 15_000);
  const third = ownerOf(fleet) ?? "";
  fleet.stopAgent(third);
  for (const host of hosts) fleet.machine(host).hanging.delete("fence-disk");
  fleet.machine(third).actions = [];
  fleet.startAgent(third);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fences(fleet, third)).toEqual([`fence-disk g from ${owner}`, `fence-disk g from ${second}`]);
});

test("a host whose disk fence fails keeps the guest off, reports why, and hands it over with the list of unfenced hosts", () => {
  const { fleet, owner } = steady("command");
  for (const host of hosts) fleet.machine(host).failing.add("fence-disk");
  fleet.powerOff(owner);
  fleet.advanceUntil(() => notes(fleet, "DISK_FENCE_FAILED").length > 0, 15_000);
  expect(notes(fleet, "DISK_FENCE_FAILED")[0]).toMatchObject({
    level: "alarm",
    text: `g stays off: ${owner} could not be fenced from its disks: no such image`,
  });
  const first = ownerOf(fleet) ?? "";
  expect(fleet.machine(first).agent?.guest("g")?.reason).toContain("no such image");
  const able = hosts.find((host) => host !== owner && host !== first) ?? "";
  fleet.machine(able).failing.delete("fence-disk");
  fleet.advanceUntil(() => fleet.running("g").join() === able, 120_000);
  expect(fences(fleet, able)).toContain(`fence-disk g from ${owner}`);
});

test("a guest that waits for confirm-dead starts once the operator runs it on any host", () => {
  const { fleet, owner } = steady("confirmed");
  fleet.powerOff(owner);
  fleet.advance(20_000);
  const next = ownerOf(fleet) ?? "";
  expect(fleet.running("g")).toEqual([]);
  expect(fleet.machine(next).agent?.guest("g")?.reason).toContain(`berth confirm-dead ${owner}`);
  expect(fleet.machine(next).agent?.guest("g")?.diskFenceWait).toContain(`berth confirm-dead ${owner}`);
  expect(notes(fleet, "DISK_FENCE_WAITS")).toHaveLength(1);
  const other = hosts.find((host) => host !== owner && host !== next) ?? "";
  fleet.deliver(other, { kind: "operator", command: { kind: "confirm-dead", host: owner, operator: "ada" } });
  fleet.advanceUntil(() => fleet.running("g").join() === next, 3_000);
});

test("a former owner that has rebooted needs no disk fence", () => {
  const { fleet, owner } = steady("confirmed");
  fleet.powerOff(owner);
  fleet.advance(15_000);
  expect(fleet.running("g")).toEqual([]);
  fleet.powerOn(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
});

test("a guest that replaces another on its disk starts after the former host is fenced, or immediately after a clean stop", () => {
  const { fleet, owner } = steady("command");
  const renamed = { ...promised("renamed", { uuid: "uuid-g" }), diskFence: "command" as const };
  fleet.powerOff(owner);
  fleet.setPolicy([renamed]);
  fleet.advanceUntil(() => fleet.running("renamed").length === 1, 30_000);
  const next = fleet.running("renamed")[0] ?? "";
  expect(fences(fleet, next)).toEqual([`fence-disk renamed from ${owner}`]);
  fleet.setPolicy([{ ...renamed, wanted: "down" }]);
  fleet.advanceUntil(() => fleet.running("renamed").length === 0, 30_000);
  fleet.advance(2_000);
  for (const host of hosts) fleet.machine(host).actions = [];
  fleet.setPolicy([{ ...promised("again", { uuid: "uuid-g" }), diskFence: "command" }]);
  fleet.advanceUntil(() => fleet.running("again").length === 1, 30_000);
  expect(hosts.flatMap((host) => fences(fleet, host))).toEqual([]);
});

test.each(["extending", "renew"])(
  "a confirm-dead that the host's %s disproves spares it no later disk fence",
  (sign) => {
    const voters = sign === "renew" ? hosts : hosts.slice(0, 3);
    const guest = { ...promised("g"), diskFence: "command" as const };
    const fleet = new SmallFleet({ hosts, voters, guests: [{ ...guest, eligible: false }] });
    fleet.setPolicy([guest], "h5");
    fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
    fleet.setPolicy([guest], "h4");
    fleet.advance(6_000);
    if (sign === "renew") fleet.drop = (_from, _to, { kind }) => kind === "extending";
    const expires = after(fleet.now(), grantMs(fleet.config.profile));
    for (const voter of ["h1", "h2", "h3"])
      fleet.deliver(voter, {
        kind: "leases-extended",
        reports: [{ kind: "grant", host: "h5", cfg: 1, inc: 1, expires }],
      });
    fleet.deliver("h4", { kind: "operator", command: { kind: "confirm-dead", host: "h5", operator: "ada" } });
    fleet.advance(10_000);
    expect([notes(fleet, "CONFIRM_DEAD_REFUSED").length, fleet.running("g")]).toEqual([1, ["h5"]]);
    fleet.powerOff("h5");
    fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
    expect(fences(fleet, "h4")).toEqual(["fence-disk g from h5"]);
  },
);
