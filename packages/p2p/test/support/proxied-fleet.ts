import { Fleet, type FleetInit } from "../../../../test/support/peer-fleet.ts";
import { startBlackHole } from "./black-hole.ts";

/** Three hosts. h0 and h1 are connected through proxies that can partition them; both reach h2 directly. */
export interface ProxiedFleet extends AsyncDisposable {
  readonly fleet: Fleet;
  /** Partitions h0 from h1 by dropping their traffic, without refusing or closing any connection. */
  cut(): void;
  heal(): void;
}

export async function startProxiedFleet(init: FleetInit, until: "up" | "gossip" = "gossip"): Promise<ProxiedFleet> {
  await using stack = new AsyncDisposableStack();
  const fleet = stack.use(new Fleet(init));
  for (let index = 0; index < 3; index += 1) await fleet.add();
  const proxies = {
    h0: stack.use(await startBlackHole(fleet.host(0).network.addresses[0] ?? "")),
    h1: stack.use(await startBlackHole(fleet.host(1).network.addresses[0] ?? "")),
  };
  for (const [index, { network }] of fleet.hosts.entries()) {
    const members = fleet.membersFor(index).map((member) => {
      const { hostId } = member;
      const isProxied = index < 2 && (hostId === "h0" || hostId === "h1");
      return isProxied ? { ...member, addresses: [proxies[hostId].address] } : member;
    });
    network.replaceMembers(members);
  }
  await fleet.connected(until);
  const resources = stack.move();
  return {
    fleet,
    cut: () => {
      proxies.h0.cut();
      proxies.h1.cut();
    },
    heal: () => {
      proxies.h0.heal();
      proxies.h1.heal();
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}
