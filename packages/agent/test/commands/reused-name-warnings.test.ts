import { expect, test } from "vitest";
import { refuseKeptDisks } from "../../src/commands/shared/remote-guest.ts";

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
  const warnings = await refuseKeptDisks({ name: "db", ...options } as never, fleet as never);
  expect(warnings.map((text) => text.split(" could not be checked")[0])).toEqual(expected);
});
