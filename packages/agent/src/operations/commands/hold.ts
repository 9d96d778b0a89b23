import { type HostId, holdMaxMs, holdsMax } from "@berth/claims";
import { holdSubject } from "@berth/p2p/schemas/common-schema";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import type { HoldRequest } from "../../status/items/hold-items.ts";
import { knownGuests } from "../../status/views/fleet-guests.ts";
import { type Reachability, reachabilityByHost } from "../../status/views/reachability.ts";
import { hasQuorum, refusal } from "../host-checks.ts";
import { name, operation, text } from "../operation.ts";

/** A hold that could not be guaranteed is refused before the voters are asked. Ending a hold is never refused. */
export const hold = operation({
  schema: z.strictObject({
    kind: z.literal("hold"),
    subject: holdSubject,
    seconds: z.number().nonnegative(),
    without: z.array(name).max(1024).readonly().exactOptional(),
    operator: text,
  }),
  response: ["hosts", "left_out", "quorum"],
  describe: ({ subject, seconds }) => `hold ${subject} ${seconds === 0 ? "--end" : `for ${Math.round(seconds)} s`}`,
  detail: ({ without = [] }) => (without.length === 0 ? undefined : `without ${without.join(", ")}`),
  validate(command, { snapshot }) {
    const { kind, subject, seconds, without = [] } = command;
    const members = [...reachabilityByHost(snapshot).values()].filter(
      ({ member }) => member && member.role !== "observer",
    );
    if (!members.some(({ self }) => self))
      throw new AgentError(
        "NOT_AUTHORISED",
        `${snapshot.self} is an observer or no longer a member: it cannot set holds`,
      );
    for (const host of without) memberNamed(host, members);
    if (seconds > 0) {
      refuseBeyondLimits(command, snapshot);
      refuseUnfit(members, without, requiredHost(command, members, snapshot), snapshot);
    }
    const isLeftOut = (on: Reachability) => without.includes(on.host) || whyUnfit(on, snapshot) !== undefined;
    const concerned = members.filter(({ member, self }) => self || member?.hypervisor === true);
    return {
      steps: [{ kind, subject, forMs: seconds * 1_000, stamp: snapshot.wallClockMs }],
      hosts: concerned.filter((on) => !isLeftOut(on)).map(({ host }) => host),
      left_out: concerned.filter(isLeftOut).map(({ host }) => host),
      quorum: hasQuorum(snapshot),
    };
  },
});

function refuseBeyondLimits({ subject, seconds }: HoldRequest, { claims }: AgentSnapshot): void {
  if (seconds * 1_000 > holdMaxMs)
    throw refusal(
      `a hold can last ${holdMaxMs / 3_600_000} h at most`,
      "request a shorter hold, and extend it before it expires",
    );
  const others = claims.holds?.orders.filter((order) => order.subject !== subject) ?? [];
  if (others.length >= holdsMax)
    throw refusal(`${holdsMax} holds are in force, which is the limit`, "end one: `berth hold` lists them");
}

function requiredHost(
  { subject }: HoldRequest,
  members: readonly Reachability[],
  snapshot: AgentSnapshot,
): HostId | undefined {
  if (subject === "fleet") return undefined;
  const name = subject.slice(subject.indexOf("/") + 1);
  if (subject.startsWith("host/")) {
    if (memberNamed(name, members).member?.hypervisor === true) return name;
    throw refusal(`${name} is a witness and has no guests to hold`, "hold the fleet if its vote is needed for quorum");
  }
  const known = knownGuests(snapshot).get(name);
  if (known !== undefined) return known.claim?.claim.owner ?? undefined;
  throw new AgentError("NOT_FOUND", `${snapshot.self} knows of no guest "${name}"`, {
    remedy: "see `berth get guests`",
  });
}

function refuseUnfit(
  members: readonly Reachability[],
  without: readonly HostId[],
  required: HostId | undefined,
  snapshot: AgentSnapshot,
): void {
  const { config, votersNeeded } = snapshot.claims;
  const voters = members.filter((on) => config.voters.some(({ host }) => host === on.host));
  const absent = voters.flatMap((on) => whyAbsent(on) ?? []);
  if (voters.length - absent.length < votersNeeded)
    throw refusal(`no quorum could grant the hold: ${absent.join("; ")}`, "bring them back, or upgrade them");
  if (required !== undefined && without.includes(required))
    throw refusal(
      `${required} must take part in this hold, so it cannot be left out`,
      `try again when ${required} can take part`,
    );
  const unfit = members.filter((on) => whyUnfit(on, snapshot) !== undefined);
  if (unfit.every(({ host }) => without.includes(host))) return;
  throw refusal(
    `not every member can take part: ${unfit.map((on) => whyUnfit(on, snapshot)).join("; ")}`,
    `--without ${unfit.map(({ host }) => host).join(",")} proceeds anyway; guests there pause when their lease expires`,
  );
}

function whyAbsent({ isReachable, silence }: Reachability): string | undefined {
  return isReachable ? undefined : silence;
}

function whyUnfit(on: Reachability, { claims }: AgentSnapshot): string | undefined {
  const isLeased = on.self ? claims.leaseRemainingMs > 0 : on.advert?.leased !== false;
  return whyAbsent(on) ?? (isLeased || on.member?.hypervisor === false ? undefined : `${on.host} has no lease`);
}

function memberNamed(name: string, members: readonly Reachability[]): Reachability {
  const found = members.find(({ host }) => host === name);
  if (found !== undefined) return found;
  throw new AgentError("NOT_FOUND", `the fleet has no member "${name}"`, {
    remedy: `see \`berth get hosts\`; a guest is named guest/${name}`,
  });
}
