/** Judges whether a guest fails over by itself. Status, metrics, the page and `berth plan` share this verdict. */
import { listed } from "../findings/finding.ts";
import type { GuestItem, StatusItem, SurvivalItem } from "../items/status-items.ts";
import { blockedText } from "./failover-text.ts";

export interface Survival {
  readonly verdict: "yes" | "no" | "unknown";
  readonly reason: string;
  /** What prevents the failover, if the verdict is "no". `confirmation`: the start waits for `confirm-dead`. */
  readonly cause?: "pin" | "hold" | "quorum" | "hosts" | "memory" | "confirmation";
}

export interface SurvivalInput {
  readonly hosts: StatusItem["hosts"];
  readonly lease: Pick<StatusItem["lease"], "voters" | "voters_needed">;
  readonly guests: Partial<Pick<StatusItem["guests"], "pinned" | "not_running">>;
}

const survives: Survival = { verdict: "yes", reason: "" };

/** Whether each running guest would start on another host if its own were lost now. */
export function survivalOf(status: SurvivalInput, copies: readonly GuestItem[]): ReadonlyMap<GuestItem, Survival> {
  const judge = survivalJudge(status);
  return new Map(copies.filter(({ state }) => state === "running").map((copy) => [copy, judge(copy)]));
}

const examplesMax = 3;

export function survivalItem(status: SurvivalInput, copies: readonly GuestItem[]): SurvivalItem {
  const judge = survivalJudge(status);
  const counts = { yes: 0, no: 0, unknown: 0 };
  const examples: SurvivalItem["examples"][number][] = [];
  for (const copy of copies) {
    if (!copy.protected || copy.state !== "running") continue;
    const { verdict, reason } = judge(copy);
    counts[verdict] += 1;
    if (verdict !== "yes" && examples.length < examplesMax) examples.push({ name: copy.name, reason });
  }
  return { ...counts, examples };
}

/** Returns a function that judges a copy whose host is lost, or would be. */
export function survivalJudge(status: SurvivalInput): (copy: GuestItem) => Survival {
  const hosts = new Map(status.hosts.map((host) => [host.name, host]));
  const voters = status.lease.voters?.filter((voter) => hosts.get(voter)?.state === "up") ?? [];
  const pinned = new Set(status.guests.pinned?.map(({ name }) => name));
  const missing = new Map(status.guests.not_running?.map((guest) => [guest.name, guest]));
  const votersWithout = (host: string | null) => voters.length - Number(voters.includes(host ?? ""));
  return ({ name, host, mode, failover, held_until }) => {
    const own = hosts.get(host ?? "");
    if (pinned.has(name)) return no("pin", "it is pinned to its host");
    if ((held_until ?? own?.held_until) !== undefined) return no("hold", "a hold suspends failover");
    if (mode !== "gossip" && votersWithout(host) < status.lease.voters_needed)
      return no("quorum", "too few voters would remain");
    if (failover === undefined)
      return { verdict: "unknown", reason: "this host's policy does not say where it may run" };
    const { ready, obstacles } = failover;
    const unknown =
      ready.length > 0 ? [] : [...failover.unknown, ...obstacles.flatMap((each) => (each.unknown ? each.host : []))];
    if (ready.length + unknown.length === 0) return no("hosts", blockedText(failover) || "no other host may run it");
    const lack = own?.no_room_for;
    if (lack?.largest === name || missing.get(name)?.lacks_memory)
      return no("memory", "no other host has enough memory");
    if (mode !== "gossip" && own?.guard === "unguarded" && !own.power_fence)
      return no("confirmation", "its host has no watchdog device, so it starts only once that is confirmed dead");
    if (missing.get(name)?.needs_confirmation)
      return no("confirmation", "it starts only once its host is confirmed dead (disk_fence)");
    if (ready.length === 0) return { verdict: "unknown", reason: `no answer from ${listed(unknown, 1)}` };
    if (lack !== undefined && lack.guests > 1) return { verdict: "unknown", reason: "the other hosts may lack memory" };
    return survives;
  };
}

function no(cause: NonNullable<Survival["cause"]>, reason: string): Survival {
  return { verdict: "no", reason, cause };
}
