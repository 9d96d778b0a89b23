import { listed } from "../../status/findings/finding.ts";
import type { GuestItem, StatusItem } from "../../status/items/status-items.ts";
import { blockedText } from "../../status/views/failover-text.ts";

export interface Survival {
  readonly verdict: "yes" | "no" | "unknown";
  readonly reason: string;
}

/** Whether each running guest would start on another host if its own were lost now. */
export function survivalOf(status: StatusItem, copies: readonly GuestItem[]): ReadonlyMap<GuestItem, Survival> {
  const hosts = new Map(status.hosts.map((host) => [host.name, host]));
  const voters = status.lease.voters?.filter((voter) => hosts.get(voter)?.state === "up") ?? [];
  const pinned = new Set(status.guests.pinned?.map(({ name }) => name));
  const judge = ({ name, host, mode, failover, held_until }: GuestItem): Survival => {
    const [own, no] = [hosts.get(host ?? ""), (reason: string): Survival => ({ verdict: "no", reason })];
    if (pinned.has(name)) return no("it is pinned to its host");
    if ((held_until ?? own?.held_until) !== undefined) return no("a hold suspends failover");
    if (mode !== "gossip" && voters.filter((voter) => voter !== host).length < status.lease.voters_needed)
      return no("too few voters would remain");
    if (failover === undefined)
      return { verdict: "unknown", reason: "this host's policy does not say where it may run" };
    const unknown = [...failover.unknown, ...failover.obstacles.flatMap((each) => (each.unknown ? each.host : []))];
    if (failover.ready.length + unknown.length === 0) return no(blockedText(failover) || "no other host may run it");
    if (failover.ready.length === 0) return { verdict: "unknown", reason: `no answer from ${listed(unknown, 1)}` };
    const lack = own?.no_room_for;
    if (lack?.largest === name) return no("no other host has enough memory");
    if (lack !== undefined && lack.guests > 1) return { verdict: "unknown", reason: "the other hosts may lack memory" };
    return { verdict: "yes", reason: "" };
  };
  return new Map(copies.filter(({ state }) => state === "running").map((copy) => [copy, judge(copy)]));
}
