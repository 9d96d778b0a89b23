import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { type StoredOrder, StoredOrders } from "../../src/operations/stored-orders.ts";

function host(self: string, stateDir = testDirectory()) {
  const state = { executed: [] as string[], isDraining: false, sent: undefined };
  const orders = new StoredOrders(
    {
      home: { self, stateDir },
      network: { broadcastNotice: () => {}, sendNotice: (_: string, sent: object) => Object.assign(state, { sent }) },
    } as never,
    {
      deliver: async (order) => order.host === self && state.executed.push(order.command) > 0,
      isDraining: () => state.isDraining,
    },
  );
  const tell = async (other: { self: string; orders: StoredOrders }) => {
    orders.onPeerUp(other.self);
    await other.orders.handlers["stored-orders"]?.(self, state.sent as never);
  };
  return Object.assign(state, { self, stateDir, orders, tell });
}

const order = (command: StoredOrder["command"]) => ({ host: "h3", command, operator: "root" });

test("an order is executed once, across restarts and whoever repeats it", async () => {
  const [h1, h2, h3] = [host("h1"), host("h2"), host("h3")];
  h1.orders.add(order("cordon"));
  await h1.tell(h2);
  await host("h2", h2.stateDir).tell(h3);
  const restarted = host("h3", h3.stateDir);
  await h1.tell(restarted);
  await restarted.tell(h1);
  expect([h3.executed, restarted.executed, h1.orders.waiting]).toEqual([["cordon"], [], []]);
});

test("a host that has missed the withdrawal of an order cannot revive it", async () => {
  const [h1, h2, h3] = [host("h1"), host("h2"), host("h3")];
  h1.orders.add(order("drain"));
  await h1.tell(h2);
  h1.orders.add(order("undrain"));
  await h1.tell(h3);
  await h2.tell(h3);
  expect(h3.executed).toEqual(["undrain"]);
});

test("a stored drain outlasts the undrain with which a boot ends the drain of the last shutdown", async () => {
  const [h1, h3] = [host("h1"), host("h3")];
  writeFileSync(`${h3.stateDir}/drained-by-shutdown`, "");
  h3.isDraining = true;
  h1.orders.add(order("drain"));
  await h1.tell(h3);
  expect(h3.executed).toEqual([]);
  h3.isDraining = false;
  h3.orders.onExecuted("undrain");
  expect(h3.executed).toEqual(["drain"]);
});

const members = (key: string, store = key) => [{ host: "h3", hypervisor: true, classes: [], identity: { key, store } }];

test.each([
  ["ends when its host is replaced", members("new"), []],
  ["survives the rotation of its host's key", members("new", "old"), ["cordon"]],
])("an order %s, even if a member with an outdated list delivers it", async (_, list, remaining) => {
  const [h1, h3] = [host("h1"), host("h3")];
  h1.orders.onMembers(members("old"));
  h1.orders.add(order("cordon"));
  h3.orders.onMembers(list);
  await h1.tell(h3);
  expect(h3.executed).toEqual(remaining);
  h1.orders.onMembers(list);
  expect(h1.orders.waiting.map(({ command }) => command)).toEqual(remaining);
});

test("a member that learns of a replacement late keeps the order for the new host", async () => {
  const [h1, h2] = [host("h1"), host("h2")];
  h1.orders.onMembers(members("new"));
  h2.orders.onMembers(members("old"));
  h1.orders.add(order("drain"));
  await h1.tell(h2);
  h2.orders.onMembers(members("new"));
  expect(h2.orders.waiting).toHaveLength(1);
});
