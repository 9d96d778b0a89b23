/** Conditions that take effect only after they have held for some time. Times are boot time. */
import type { Now } from "../../base/time.ts";

interface Fields {
  /** Since when this host has had no lease for a guest that it owns. */
  isolatedSinceMs: number | undefined;
  /** Since when this host has waited for a sign of life from the hosts whose copies outrank its own. */
  outrankedSinceMs: number | undefined;
  /** Since when the guest has had no promise, claim, process or pending work. */
  quietSinceMs: number | undefined;
  /** Since when a domain has been active that started although policy promised its UUID under another name. */
  bypassedHookSinceMs: number | undefined;
  /** Since when this host has announced that it will leave the guest to libvirt. */
  leavingSinceMs: number | undefined;
}

export type ConditionsState = Readonly<Fields>;

export const initialConditions: ConditionsState = {
  isolatedSinceMs: undefined,
  outrankedSinceMs: undefined,
  quietSinceMs: undefined,
  bypassedHookSinceMs: undefined,
  leavingSinceMs: undefined,
};

/** Records that the condition holds, and returns since when it has. */
export function noteCondition(g: Fields, condition: keyof Fields, now: Now): number {
  g[condition] ??= now.bootMs;
  return g[condition];
}

export function endCondition(g: Fields, condition: keyof Fields): void {
  g[condition] = undefined;
}
