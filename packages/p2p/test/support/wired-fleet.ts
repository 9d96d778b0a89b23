import { Fleet, type FleetInit } from "../../../../test/support/peer-fleet.ts";
import { startBlackHole } from "./black-hole.ts";

/** Three hosts. Between h0 and h1 there is a wire that can be cut; h2 is reached directly by both. */
export interface WiredFleet extends AsyncDisposable {
  readonly fleet: Fleet;
  /** From now on neither of h0 and h1 hears the other, and no connection is refused or closed. */
  cut(): void;
  heal(): void;
}

/** Starts such hosts and waits until they are connected. */
export async function startWiredFleet(init: FleetInit, until: "up" | "gossip" = "gossip"): Promise<WiredFleet> {
  await using stack = new AsyncDisposableStack();
  const fleet = stack.use(new Fleet(init));
  for (let index = 0; index < 3; index += 1) await fleet.add();
  const wires = {
    h0: stack.use(await startBlackHole(fleet.host(0).network.addresses[0] ?? "")),
    h1: stack.use(await startBlackHole(fleet.host(1).network.addresses[0] ?? "")),
  };
  for (const [index, { network }] of fleet.hosts.entries()) {
    const members = fleet.membersFor(index).map((member) => {
      const { hostId } = member;
      const isWired = index < 2 && (hostId === "h0" || hostId === "h1");
      return isWired ? { ...member, addresses: [wires[hostId].address] } : member;
    });
    network.replaceMembers(members);
  }
  await fleet.connected(until);
  const ends = stack.move();
  return {
    fleet,
    cut: () => {
      wires.h0.cut();
      wires.h1.cut();
    },
    heal: () => {
      wires.h0.heal();
      wires.h1.heal();
    },
    [Symbol.asyncDispose]: () => ends.disposeAsync(),
  };
}
