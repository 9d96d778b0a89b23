/** Guests that are promised to run and run on no host, and what is in their way on each. */

import type { GuestId, HostId } from "@berth/claims";
import { shellWord } from "@berth/model";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { GuestItem, Obstacle } from "../items/status-items.ts";
import { explainPolicy } from "./explain-policy.ts";
import { copyText, knownGuests } from "./fleet-guests.ts";
import { reachabilityByHost } from "./reachability.ts";

/** Guests whose obstacles are told in a list; of more, `berth explain` tells them. Each costs a look at every host. */
export const explainedMax = 20;
/** States of a promise that ask for an executing guest. */
const wantsRunning: ReadonlySet<string> = new Set(["create", "running"]);

/** Whether a guest with these copies is promised to run, and is not seen running. One that is held or stopped may be off. */
export function isNotRunning(items: readonly GuestItem[]): boolean {
  if (items[0]?.held_until !== undefined && items[0].state !== "unknown") return false;
  if (items[0]?.stopped !== undefined) return false;
  const promised = items[0]?.promised ?? null;
  return promised !== null && wantsRunning.has(promised) && !items.some(({ state }) => state === "running");
}

/** The same, and every host that could have it has said so. */
export function runsNowhere(items: readonly GuestItem[]): boolean {
  return isNotRunning(items) && !items.some(({ state }) => state === "unknown");
}

/** What is in its way on each host that is heard and runs guests; hosts with the same reason together. */
export function obstaclesOf(snapshot: AgentSnapshot, guest: GuestId): readonly Obstacle[] {
  const heard = reachabilityByHost(snapshot);
  const known = knownGuests(snapshot).get(guest);
  const hosts = [...heard.values()].filter((on) => on.heard && on.member?.hypervisor !== false);
  const reasons = hosts.map((on) => {
    const steps = explainPolicy({ snapshot, guest, known, heard, on });
    // What failed there says more than what the host offers since.
    const step =
      steps.find(({ check }) => check === "start") ??
      steps.find(({ verdict }) => verdict === "no") ??
      steps.find(({ check }) => check === "ready");
    const here = on.self ? known?.view?.reason : undefined;
    const why = step?.text ?? here ?? "no obstacle is known";
    return { host: on.host, why: asOfAnyHost(why, on.host) };
  });
  return [...Map.groupBy(reasons, ({ why }) => why)].map(([why, group]) => ({
    hosts: group.map(({ host }) => host),
    why,
  }));
}

/** So that hosts with the same reason have the same words. */
function asOfAnyHost(text: string, host: HostId): string {
  const words = text.split(" ");
  return words.map((word) => (word === host ? "this host" : word)).join(" ");
}

/** The same in one line. */
export function obstacleText(obstacles: readonly Obstacle[]): string {
  return obstacles.map(({ hosts, why }) => `${hosts.join(", ")}: ${why}`).join("; ");
}

/** Why a promise whose guest runs nowhere is not kept. */
export function nowhereText(snapshot: AgentSnapshot, items: readonly GuestItem[], isExplained: boolean): string {
  const name = items[0]?.name ?? "";
  const why = isExplained
    ? obstacleText(obstaclesOf(snapshot, name))
    : `\`berth explain guest/${shellWord(name)}\` shows why`;
  return `${items.map(copyText).join("; ")}; ${why}`;
}
