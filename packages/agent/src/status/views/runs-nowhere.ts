import type { GuestId, HostId } from "@berth/claims";
import { shellWord } from "@berth/model";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import { listed, verb } from "../findings/finding.ts";
import type { GuestItem, Obstacle } from "../items/status-items.ts";
import { explainPolicy } from "./explain-policy.ts";
import { copyText, knownGuests, unobservedHosts } from "./fleet-guests.ts";
import { reachabilityByHost } from "./reachability.ts";

/** A list explains only this many guests, since each requires evaluating every host. `berth explain` has the rest. */
export const explainedMax = 20;
const wantsRunning: ReadonlySet<string> = new Set(["create", "running"]);

/** Whether a guest should run but none of its copies is seen running. A held or stopped guest may be off. */
export function isNotRunning(items: readonly GuestItem[]): boolean {
  if (items[0]?.held_until !== undefined && items[0].state !== "unknown") return false;
  if (items[0]?.stopped !== undefined) return false;
  const promised = items[0]?.promised ?? null;
  return promised !== null && wantsRunning.has(promised) && !items.some(({ state }) => state === "running");
}

/** Whether a guest should run, and every host that could have it has reported that it does not. */
export function runsNowhere(items: readonly GuestItem[], snapshot: AgentSnapshot): boolean {
  // A host without a lease has paused its copy, and the hosts that it cannot see may have taken the guest over.
  if (snapshot.claims.leaseRemainingMs <= 0 && unobservedHosts(reachabilityByHost(snapshot)).length > 0) return false;
  return isNotRunning(items) && !items.some(({ state }) => state === "unknown");
}

export function obstaclesOf(snapshot: AgentSnapshot, guest: GuestId): readonly Obstacle[] {
  const reachability = reachabilityByHost(snapshot);
  const known = knownGuests(snapshot).get(guest);
  const hosts = [...reachability.values()].filter((on) => on.isReachable && on.member?.hypervisor !== false);
  const slowness = slowVotersText(snapshot);
  const reasons = hosts.map((on) => {
    const steps = explainPolicy({ snapshot, guest, known, reachability, on });
    // A failed start is more informative than the host's current eligibility.
    const step =
      steps.find(({ check }) => check === "start") ??
      steps.find(({ verdict }) => verdict === "no") ??
      steps.find(({ check }) => check === "ready");
    const here = on.self ? known?.view?.reason : undefined;
    const why = step?.text ?? here;
    if (step === undefined && slowness !== undefined)
      return { host: on.host, why: why === undefined ? slowness : `${asOfAnyHost(why, on.host)}, but ${slowness}` };
    return { host: on.host, why: asOfAnyHost(why ?? "no obstacle is known", on.host) };
  });
  return [...Map.groupBy(reasons, ({ why }) => why)].map(([why, group]) => ({
    hosts: group.map(({ host }) => host),
    why,
  }));
}

/** The claims of all hosts go to the same voters. A slow minority delays none of them. */
function slowVotersText({ claims: { ballots } }: AgentSnapshot): string | undefined {
  const names = ballots?.slowVoters.map(({ host }) => host) ?? [];
  if (names.length === 0 || ballots?.answerMs === 0) return undefined;
  return `claims wait for the slow ${verb(names, "voter", "voters")} ${listed(names)}`;
}

/** Replaces the host's name with "this host", so that equal reasons of different hosts have equal text. */
function asOfAnyHost(text: string, host: HostId): string {
  const words = text.split(" ");
  return words.map((word) => (word === host ? "this host" : word)).join(" ");
}

export function obstacleText(obstacles: readonly Obstacle[]): string {
  return obstacles.map(({ hosts, why }) => `${hosts.join(", ")}: ${why}`).join("; ");
}

export function nowhereText(snapshot: AgentSnapshot, items: readonly GuestItem[], isExplained: boolean): string {
  const name = items[0]?.name ?? "";
  const why = isExplained
    ? obstacleText(obstaclesOf(snapshot, name))
    : `\`berth explain guest/${shellWord(name)}\` shows why`;
  return `${items.map(copyText).join("; ")}; ${why}`;
}
