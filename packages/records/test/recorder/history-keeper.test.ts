import { expect, test } from "vitest";
import type { RecordExtension } from "../../src/record-extension.ts";
import { HistoryKeeper } from "../../src/recorder/history-keeper.ts";
import { immediately } from "../../src/task.ts";
import { plainPolicy, storeOf } from "../identity/fixed-ports.ts";
import { record } from "../start/fixtures.ts";
import { virtualTime } from "../start/virtual-time.ts";

const history = { packed: "snapshots", revertsTo: [] };

function keeperOf(extension: RecordExtension) {
  const [held, { finish }] = [record({ extension }), virtualTime()];
  const world = { fails: false, isKnown: true, steps: [] as string[] };
  const keeper = new HistoryKeeper(
    {
      ...plainPolicy,
      self: "h1",
      records: storeOf([held]),
      readHistory: () => immediately(() => (world.isKnown ? history : undefined)),
      installHistory: (_guest, _history, how) =>
        immediately(() => {
          if (world.fails) throw new Error("libvirt fails");
          world.steps.push(how);
        }),
    },
    () => world.steps.push("reported"),
  );
  return { world, keeper, restore: () => finish(keeper.restore(held)), read: () => finish(keeper.read("db1")) };
}

test.each([
  ["read", "add"],
  ["restore", "replace"],
] as const)("snapshots that could not be restored stay in the record until a %s installs them", (retry, how) => {
  const host = keeperOf({ history });
  host.world.fails = true;
  host.restore();
  expect(host.read()).toEqual({ isHistoryDetached: true });
  host.world.fails = false;
  host[retry]();
  expect([host.read(), host.world.steps]).toEqual([{ history }, ["reported", how]]);
});

test("snapshots stay out of the hypervisor until the migration has ended", () => {
  const { keeper, read, world } = keeperOf({ history, isHistoryDetached: true });
  keeper.migrating.add("db1");
  expect([read(), world.steps]).toEqual([{ isHistoryDetached: true }, []]);
  keeper.migrating.clear();
  expect([read(), world.steps]).toEqual([{ history }, ["add"]]);
});

test("an unknown history overwrites neither the record's nor the hypervisor's", () => {
  const { restore, read, world } = keeperOf({});
  world.isKnown = false;
  restore();
  expect([read(), world.steps]).toStrictEqual([{}, []]);
});
