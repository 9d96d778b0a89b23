/** `POST /v1/holds`. A hold that could not keep its word is refused before anything is asked of the voters. An end is never refused. */
import { type HostId, holdMostMs, holdsMost } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot, RunningAgent } from "../running-agent.ts";
import { knownGuests } from "../views/fleet-guests.ts";
import { type Hearing, hearings } from "../views/hearing.ts";
import type { HoldRequest, HoldTaken } from "./hold-answers.ts";
import { holdItems } from "./hold-items.ts";

/** Gives the order to this host, from where it spreads. @throws AgentError REFUSED, NOT_FOUND, NOT_AUTHORISED */
export function orderHold(agent: RunningAgent, request: HoldRequest): HoldTaken {
  const { subject, seconds, without = [], operator } = request;
  const snapshot = agent.snapshot();
  const members = [...hearings(snapshot).values()].filter(
    ({ member }) => member !== undefined && member.role !== "observer",
  );
  if (!members.some(({ self }) => self))
    throw new AgentError(
      "NOT_AUTHORISED",
      `${snapshot.self} is an observer, or no member any more: it gives no orders`,
    );
  for (const host of without) memberNamed(host, members);
  if (seconds > 0) {
    refuseBeyondLimits(request, snapshot);
    refuseUnfit(members, without, keeperOf(request, members, snapshot), snapshot);
  }
  const reason = `asked for on ${snapshot.self}${without.length === 0 ? "" : `, without ${without.join(", ")}`}`;
  agent.operate({ kind: "hold", subject, forMs: seconds * 1_000, stamp: snapshot.wallClockMs }, { operator, reason });
  const isLeftOut = (on: Hearing) => without.includes(on.host) || whyUnfit(on, snapshot) !== undefined;
  const concerned = members.filter(({ member, self }) => self || member?.hypervisor === true);
  return {
    hold: holdItems(agent.snapshot()).find((item) => item.subject === subject) ?? null,
    hosts: concerned.filter((on) => !isLeftOut(on)).map(({ host }) => host),
    left_out: concerned.filter(isLeftOut).map(({ host }) => host),
  };
}

function refuseBeyondLimits({ subject, seconds }: HoldRequest, { claims }: AgentSnapshot): void {
  if (seconds * 1_000 > holdMostMs)
    throw refusal(`a hold lasts ${holdMostMs / 3_600_000} h at most`, "ask for less, and ask again before it ends");
  const others = claims.holds?.orders.filter((order) => order.subject !== subject) ?? [];
  if (others.length >= holdsMost)
    throw refusal(`${holdsMost} holds are in force, and no more can be`, "end one: `berth hold` lists them");
}

/** The host without which this hold would be none. */
function keeperOf({ subject }: HoldRequest, members: readonly Hearing[], snapshot: AgentSnapshot): HostId | undefined {
  if (subject === "fleet") return undefined;
  const name = subject.slice(subject.indexOf("/") + 1);
  if (subject.startsWith("host/")) {
    if (memberNamed(name, members).member?.hypervisor === true) return name;
    throw refusal(`${name} is a witness and has no guests to hold`, "hold the fleet if its vote will be missed");
  }
  const known = knownGuests(snapshot).get(name);
  if (known !== undefined) return known.claim?.claim.owner ?? undefined;
  throw new AgentError("NOT_FOUND", `${snapshot.self} knows of no guest "${name}"`, {
    remedy: "see `berth get guests`",
  });
}

function refuseUnfit(
  members: readonly Hearing[],
  without: readonly HostId[],
  keeper: HostId | undefined,
  snapshot: AgentSnapshot,
): void {
  const { config, votersNeeded } = snapshot.claims;
  const voters = members.filter((on) => config.voters.some(({ host }) => host === on.host));
  const absent = voters.flatMap((on) => whyAbsent(on) ?? []);
  if (voters.length - absent.length < votersNeeded)
    throw refusal(`no majority of the voters could grant it: ${absent.join("; ")}`, "bring them back, or upgrade them");
  if (keeper !== undefined && without.includes(keeper))
    throw refusal(
      `this hold is ${keeper}'s to keep, and cannot do without it`,
      `ask again when ${keeper} can take part`,
    );
  const unfit = members.filter((on) => whyUnfit(on, snapshot) !== undefined);
  if (unfit.every(({ host }) => without.includes(host))) return;
  throw refusal(
    `not every member can take part: ${unfit.map((on) => whyUnfit(on, snapshot)).join("; ")}`,
    `--without ${unfit.map(({ host }) => host).join(",")} goes on all the same; guests there pause when the lease ends`,
  );
}

function whyAbsent({ host, self, heard, silence, peer }: Hearing): string | undefined {
  if (!heard) return silence;
  return self || peer?.features.includes("holds") === true ? undefined : `the release on ${host} has no holds`;
}

function whyUnfit(on: Hearing, { claims }: AgentSnapshot): string | undefined {
  const isLeased = on.self ? claims.leaseRemainingMs > 0 : on.advert?.leased !== false;
  return whyAbsent(on) ?? (isLeased || on.member?.hypervisor === false ? undefined : `${on.host} has no lease`);
}

function memberNamed(name: string, members: readonly Hearing[]): Hearing {
  const found = members.find(({ host }) => host === name);
  if (found !== undefined) return found;
  throw new AgentError("NOT_FOUND", `the fleet has no member "${name}"`, {
    remedy: `see \`berth get hosts\`; a guest is named guest/${name}`,
  });
}

function refusal(message: string, remedy: string): AgentError {
  return new AgentError("REFUSED", message, { remedy });
}
