import type { HoldOrder } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import { envelope } from "../items/envelope.ts";
import type { HoldItem, HoldList } from "../items/hold-items.ts";
import { reachabilityByHost, seconds, unreachableItems } from "./reachability.ts";

export function holdItems(snapshot: AgentSnapshot): HoldItem[] {
  return (snapshot.claims.holds?.orders ?? []).map((order) => {
    const { subject, serial, remainingMs } = order;
    return { subject, until: endOf(order, snapshot), remaining_seconds: seconds(remainingMs), serial };
  });
}

export function holdList(snapshot: AgentSnapshot): HoldList {
  const hosts = [...(snapshot.holdWords ?? [])].map(([host, { orders, isSettled }]) => {
    return {
      host,
      settled: isSettled,
      serials: Object.fromEntries(orders.map(({ subject, serial }) => [subject, serial])),
    };
  });
  return {
    ...envelope("HoldList", snapshot.self, holdItems(snapshot), unreachableItems(reachabilityByHost(snapshot))),
    hosts,
  };
}

export function heldUntil(
  order: HoldOrder | undefined,
  snapshot: AgentSnapshot,
): { readonly held_until: string } | undefined {
  return order && { held_until: endOf(order, snapshot) };
}

function endOf({ remainingMs }: HoldOrder, { wallClockMs }: AgentSnapshot): string {
  return new Date(Math.round((wallClockMs + remainingMs) / 1_000) * 1_000).toISOString();
}
