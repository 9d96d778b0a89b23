/** Explains why an owned guest is not running. A promise does not count as kept just because no action is pending. */
import { lossText } from "../leaving/lost-store.ts";
import { type GuestState, isActive } from "../state.ts";
import { awaitsText, runsText } from "./runs.ts";

/** Returns one sentence, or undefined if the guest is running, starting normally, or not owned by this host. */
export function problemOf(g: GuestState): string | undefined {
  const { promise, claim, runs } = g;
  if (promise?.wanted !== "running" || claim.is !== "owned") return undefined;
  if (g.storeLoss !== undefined && isActive(g)) return lossText(g.storeLoss);
  if (runs.short > 1) return runsText(g);
  // During each retry the hypervisor briefly lists the guest as paused.
  if (g.awaits !== undefined && g.action?.kind === "start-paused") return awaitsText(g, g.awaits);
  if (isActive(g)) return g.phase === "suspended" ? g.reason : undefined;
  return g.awaits === undefined ? g.startProblem : awaitsText(g, g.awaits);
}
