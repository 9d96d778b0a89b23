import { expect, test } from "vitest";
import type { MoveItem } from "../../src/migration/calls.ts";
import type { JobItem } from "../../src/status/items/job-items.ts";
import type { GuestItem, HostItem, MaintenanceItem } from "../../src/status/items/status-items.ts";
import { drainOperation, operationItems } from "../../src/status/views/operations.ts";

const hosts = [
  { name: "h1", draining: true },
  { name: "h2", draining: true },
  { name: "h3", draining: false },
] as HostItem[];
const guest = (name: string, more: object) => ({ name, protected: true, here: null, ...more }) as GuestItem;
const move = (name: string, phase: MoveItem["phase"]) =>
  ({
    ...{ guest: name, from: "h1", to: "h3", phase, reason: null },
    ...{ memory_bytes: 60, memory_left_bytes: 25, disk_bytes: 40, disk_left_bytes: 0 },
  }) as MoveItem;
const slot = (step: string, more = {}) => ({ host: "h2", step, reason: "", ...more }) as MaintenanceItem;

test("lists the operations of every kind", () => {
  const job = { id: "1f", command: "clone a b", state: "running", steps: ["clone", "policy"], step: "clone" };
  const status = {
    host: "h1",
    hosts,
    jobs: [{ ...job, progress: 0.5, reason: null } as unknown as JobItem],
    maintenance: slot("draining"),
    shutdown: { fleet: true, poweroff: false, guests: ["db"], hosts: ["h3"], complete: false },
  };
  const items = operationItems(status, [guest("web", { owner: "h2" })], [move("db", "post-copy")]);
  expect(items.map(({ command, state, detail, progress }) => [command, state, detail, progress])).toEqual([
    ["fleet shutdown", "running", "waiting for db, host h3", null],
    ["maintain", "running", "draining the host", null],
    ["drain h1", "running", "h1 is still sending memory", null],
    ["drain h2", "running", "h2 still owns 1 guest: web", null],
    ["move db", "running", "to h3: post-copy", 0.75],
    ["clone a b", "running", "step: clone", 0.25],
  ]);
});

test("omits what has ended, although its state is still kept", () => {
  const shutdown = { fleet: true, poweroff: false, guests: [], hosts: [], complete: true };
  const held = guest("web", { owner: "h2", held_until: "2030-01-01T00:00:00Z" });
  const moves = [move("a", "arrived"), move("b", "boot"), move("c", "failed")];
  expect(operationItems({ host: "h1", hosts, shutdown, maintenance: slot("free") }, [held], moves)).toEqual([]);
});

test.each([
  ["failed", slot("failed", { reason: "it broke", problem: "it broke" })],
  ["waiting", slot("rebooting", { problem: "it broke" })],
])("lists a maintenance that needs an operator as %s", (state, maintenance) => {
  expect(operationItems({ host: "h1", hosts: [], maintenance }, [], [])).toMatchObject([{ state, detail: "it broke" }]);
});

test("a drain continues while a promised guest runs on the host without a claim", () => {
  const copy = guest("db", { host: "h1", state: "running", owner: null });
  expect(drainOperation("h1", [copy], "h1", false).state).toBe("running");
  expect(drainOperation("h1", [{ ...copy, protected: false }], "h1", false).state).toBe("done");
});
