/** What keeps an owned guest from running as policy wants, for reports: a promise is not kept because nothing is left to do about it. */
import { lossText } from "./lost-store.ts";
import { awaitsText, runsText } from "./runs.ts";
import { type GuestState, isActive } from "./state.ts";

/** One sentence; undefined while it runs, is on its way, or is another host's. */
export function troubleOf(g: GuestState): string | undefined {
  const { promise, claim, runs } = g;
  if (promise?.wanted !== "running" || claim.is !== "owned") return undefined;
  if (g.storeLoss !== undefined && isActive(g)) return lossText(g.storeLoss);
  if (runs.short > 1) return runsText(g);
  // Each further try is listed as paused for a moment.
  if (g.awaits !== undefined && g.act?.kind === "start-paused") return awaitsText(g, g.awaits);
  if (isActive(g)) return g.phase === "suspended" ? g.reason : undefined;
  return g.awaits === undefined ? g.startProblem : awaitsText(g, g.awaits);
}
