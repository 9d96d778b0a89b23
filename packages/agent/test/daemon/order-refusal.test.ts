import type { RemoteCommand } from "@berth/p2p/agent-notice";
import { expect, it } from "vitest";
import { type OrderedHost, orderRefusal } from "../../src/operations/order-refusal.ts";

const h2: OrderedHost = {
  ...{ self: "h2", hypervisor: true, remoteOrders: true },
  guest: (name) => ({ owned: name === "web2" }),
};
const release = (guest: string, to?: string): RemoteCommand => ({
  ...{ kind: "release", guest },
  ...(to === undefined ? {} : { to }),
});

it.each<[string, RemoteCommand, Partial<OrderedHost>, string | undefined]>([
  ["to drain is carried out", { kind: "drain" }, {}, undefined],
  ["to take guests again is carried out", { kind: "undrain" }, {}, undefined],
  ["to give up a guest that it owns is carried out", release("web2"), {}, undefined],
  ["to give it to another host is carried out", release("web2", "h1"), {}, undefined],
  ["to give up what it does not own is refused", release("web1"), {}, "it does not own web1"],
  ["to give itself what it owns is refused", release("web2", "h2"), {}, "it has web2 already"],
  ["is refused by a witness", { kind: "drain" }, { hypervisor: false }, "it is a witness and has no guests"],
  [
    "is refused where the configuration says so",
    { kind: "drain" },
    { remoteOrders: false },
    "it takes no orders from other hosts (remote_orders: false in its configuration)",
  ],
])("an order %s", (_title, command, change, refusal) => {
  expect(orderRefusal(command, { ...h2, ...change })).toBe(refusal);
});
