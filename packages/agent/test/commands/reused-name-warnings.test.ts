import { expect, test } from "vitest";
import { avoidKeptDisks } from "../../src/commands/shared/remote-guest.ts";

const id = "0123abcd-9dad-41d1-80b4-00c04fd430c8";
const states = { current: "up", older: "up", silent: "down" };
const fleet = {
  hosts: async () => Object.entries(states).map(([name, state]) => ({ name, state, hypervisor: true })),
  guestCall: async (host: string) =>
    host === "current" ? { recorded: [], files: [] } : Promise.reject(new Error("unknown call")),
};

test.each([
  [{ hostClass: "any" }, ["warning: older, silent"]],
  [{ hostClass: "older" }, ["warning: older"]],
  [{ hostClass: "current" }, []],
  [{ hostClass: "any", pool: "fast" }, []],
])("a new guest with %j warns of the unchecked hosts that may build its disk", async (options, expected) => {
  const { notes } = await avoidKeptDisks({ name: "db", ...options } as never, id, fleet as never);
  expect(notes.map((text) => text.split(" could not be checked")[0])).toEqual(expected);
});

const fleetWith = (answer: object, hasEarlierGuest = false) =>
  ({
    hosts: async () => [{ name: "h1", state: "up", hypervisor: true }],
    guestCall: async () => ({ recorded: [], files: [], ...answer }),
    backups: { hasEarlierGuest: () => hasEarlierGuest },
  }) as never;
const db = { name: "db", hostClass: "any" };
const kept = { recorded: ["/vm/db.qcow2"], files: ["/vm/db.qcow2"] };

test.each([
  ["kept disks", fleetWith(kept), {}, "db-0123abcd.qcow2"],
  ["a displaced guest", fleetWith({ displaced: ["/vm/db.qcow2"] }), {}, "db-0123abcd.qcow2"],
  ["a renamed guest", fleetWith({ files: ["/vm/db.qcow2"] }, true), {}, "db-0123abcd.qcow2"],
  ["kept disks, in a pool", fleetWith(kept), { pool: "fast" }, undefined],
  ["no earlier guest", fleetWith({}), {}, undefined],
])("a new guest gets a disk file of its own or not if its name has %s", async (_, hosts, options, diskFile) => {
  const result: { notes: unknown; diskFile?: string } = await avoidKeptDisks({ ...db, ...options } as never, id, hosts);
  expect(result.diskFile).toBe(diskFile);
});

test.each([
  ["an earlier guest's disk, if it gets no id", kept, undefined, "the disk of an earlier guest named db"],
  ["a file that no guest has had", { files: ["/vm/db.qcow2"] }, id, "/vm/db.qcow2 already exists on h1"],
])("a new guest is refused because of %s", async (_, answer, tag, message) => {
  await expect(avoidKeptDisks(db as never, tag, fleetWith(answer))).rejects.toThrow(message);
});
