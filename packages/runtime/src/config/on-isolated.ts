import type { OnIsolated } from "@berth/claims";

export function parseOnIsolated(text: string): OnIsolated | undefined {
  if (text === "pause" || text === "hold" || text === "down" || text === "run") return { kind: text };
  if (text === "run_if_pinned") return { kind: "pause", runsIfPinned: true };
  const seconds = /^pause_then_down:(\d{1,6}(?:\.\d{1,3})?)$/.exec(text)?.[1];
  return seconds === undefined ? undefined : { kind: "pause-then-down", afterMs: Number(seconds) * 1000 };
}
