import { type Stopped, stoppedText } from "@berth/fleet/membership/stops";
import { guestWord } from "@berth/model";

export interface CopyState {
  readonly host: string | null;
  readonly state: string;
  readonly state_reason?: string | undefined;
  readonly promised: string | null;
  readonly stopped?: Stopped | undefined;
}

/** Says in one sentence where a guest runs, whichever host is asked. */
export function guestStateText(guest: string, copies: readonly CopyState[]): string {
  const active = copies.filter(({ state }) => state !== "off" && state !== "unknown");
  const places = active.map(({ state, host }) => `${state === "running" ? "runs" : `is ${state}`} on ${host}`);
  const { stopped, promised } = copies[0] ?? {};
  const unknown = copies.find(({ state }) => state === "unknown");
  if (places.length > 0) return `${guest} ${places.join(" and ")}.`;
  if (unknown !== undefined) return `Whether ${guest} runs is unknown: ${unknown.state_reason}.`;
  if (stopped !== undefined) return `${guest} is off: it is ${stoppedText(stopped)}.`;
  if (promised === "down" || promised === "delete") return `${guest} is off: policy promises it "${promised}".`;
  return `${guest} does not run; \`berth explain ${guestWord(guest)}\` shows why.`;
}
