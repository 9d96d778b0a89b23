import { expect, test } from "vitest";
import { refuseExisting } from "../../src/commands/shared/remote-guest.ts";

const lingering = { name: "blog", host: null, state: "off", promised: null, protected: true };

/** Lists the guest in its first two answers only. */
function fleetThatForgets(item: object) {
  const answers = [[item], [item]];
  return { guests: async () => answers.shift() ?? [] } as never;
}

test.each([
  ["another host still reports its promise", lingering],
  ["this host has not applied the last policy yet", { ...lingering, promised: "delete" }],
])("the name of a deleted guest becomes free although %s", async (_, item) => {
  await expect(refuseExisting("blog", fleetThatForgets(item))).resolves.toBeUndefined();
});

test.each([
  ["is promised down", { ...lingering, promised: "down" }],
  ["runs", { ...lingering, host: "h2", state: "running" }],
  ["may run on a silent host", { ...lingering, state: "unknown" }],
  ["is defined without a promise", { ...lingering, host: "h1", protected: false }],
])("the name of a guest that %s is refused at once", async (_, item) => {
  await expect(refuseExisting("blog", fleetThatForgets(item))).rejects.toThrow("already has a guest named blog");
});

test("a name that another host goes on promising is refused", async () => {
  const fleet = { guests: async () => [lingering] } as never;
  await expect(refuseExisting("blog", fleet, 150)).rejects.toThrow("already has a guest named blog");
});
