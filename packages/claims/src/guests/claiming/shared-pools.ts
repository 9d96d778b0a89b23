/**
 * Keeps a guest out of a shared pool that another host may use without having claimed it. These waits end when a state
 * record names the pool, because the check of the pool's metadata then keeps its guests on one host.
 */
import { isRecordCurrent, type StateVersion } from "../../base/state-version.ts";
import type { Now } from "../../base/time.ts";
import type { GuestId, PromisedGuest } from "../../base/types.ts";
import type { ControllerContext } from "../context.ts";
import type { GuestState } from "../state.ts";
import { possibleHost } from "./first-claim.ts";

/** Returns why the guest must not be claimed here yet. */
export function poolWait(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  now: Now,
): string | undefined {
  if (promise.pools === undefined || promise.wanted === "down") return undefined;
  const why = dependencyWait(promise) ?? neighborWait(context, g, promise.pools, now);
  return context.rules.awaitsPool(why !== undefined) ? why : undefined;
}

/** Versions are known only for guests that this host may run. For the others, an unrecorded pool shows the lack. */
export function lacksPoolRecord(
  { here, all }: ControllerContext,
  guest: GuestId,
  version: StateVersion | undefined,
): boolean {
  const held = here.heldRecords.get(guest);
  return (held !== undefined || all.get(guest)?.promise?.pools !== undefined) && !isRecordCurrent(held, version);
}

function dependencyWait({ leavesPoolTo }: PromisedGuest): string | undefined {
  return (
    leavesPoolTo &&
    `it shares a storage pool with its dependency ${leavesPoolTo}, which must start first; start that guest, or remove the dependency`
  );
}

/** Only a first claim waits. Otherwise the guests of a host that has failed would wait for each other. */
function neighborWait(
  context: ControllerContext,
  g: GuestState,
  pools: readonly string[],
  now: Now,
): string | undefined {
  if ((g.known?.epoch ?? 0) > 0) return undefined;
  for (const other of context.all.values()) {
    const { promise, known, guest } = other;
    if (other === g || !promise?.pools?.some((pool) => pools.includes(pool))) continue;
    const host = known?.owner ?? possibleHost(context, other, promise, now);
    if (host !== undefined && host !== context.self)
      return `it shares a storage pool with ${guest}, which may be running on ${host}`;
  }
  return undefined;
}
