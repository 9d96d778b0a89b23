import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";

interface Fields {
  /** Absent once policy no longer promises the guest. `lastPromise` keeps it while the guest is owned. */
  promise: PromisedGuest | undefined;
  lastPromise: PromisedGuest | undefined;
  /** When the guest was removed from policy (boot time). */
  droppedMs: number;
  /** The guest is promised here for the first time. If it is already running, it predates Berth. */
  isNew: boolean;
}

export type PolicyState = Readonly<Fields>;

export const initialPolicy: PolicyState = {
  promise: undefined,
  lastPromise: undefined,
  droppedMs: 0,
  isNew: false,
};

export function acceptPromise(g: Fields, promise: PromisedGuest, isNew = false): void {
  g.isNew ||= isNew;
  g.promise = promise;
  g.lastPromise = promise;
}

export function dropPromise(g: Fields, now: Now): void {
  g.promise = undefined;
  g.droppedMs = now.bootMs;
}

/** Sets the promise that applies although policy has none. Without one, the guest is unmanaged. */
export function retainPromise(g: Fields, promise: PromisedGuest | undefined): void {
  g.lastPromise = promise;
}

/** True once after the guest was first promised. */
export function takeIsNew(g: Fields): boolean {
  const { isNew } = g;
  g.isNew = false;
  return isNew;
}
