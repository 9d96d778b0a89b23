/** What the injectors of all kinds of faults share. */
import type { Fleet } from "../world/fleet.ts";
import type { Operator } from "../world/operator.ts";
import type { FaultKind, FaultShapes } from "./faults.ts";

export interface InjectorContext {
  readonly fleet: Fleet;
  readonly operator: Operator;
}

export type Injectors = { readonly [K in FaultKind]: (fault: FaultShapes[K], context: InjectorContext) => void };

/** Calls `change(1)` now and `change(-1)` after `forMs`. `endText` is logged at the end unless it is empty. */
export function during(fleet: Fleet, forMs: number, endText: string, change: (by: 1 | -1) => void): void {
  change(1);
  const end = (): void => {
    if (endText !== "") fleet.log("fleet", endText);
    change(-1);
  };
  fleet.queue.after(forMs, end, undefined);
}

export function guestName(fleet: Fleet, guest: number): string {
  return fleet.spec.guests[guest]?.name ?? `guest-${guest}`;
}
