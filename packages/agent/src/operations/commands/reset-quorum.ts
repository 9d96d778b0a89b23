import type { HostId, Voter } from "@berth/claims";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { deadOptions, refusal, requireNotHeld, requireUnreachable, unreachableHosts } from "../host-checks.ts";
import { requireVoterSet } from "../member-checks.ts";
import { name, operation, text, voters } from "../operation.ts";

export const resetQuorum = operation({
  schema: z.strictObject({
    kind: z.literal("reset-quorum"),
    voters: voters.optional(),
    deadHosts: z.array(name).max(1024),
    operator: text,
    reason: text,
  }),
  isAlwaysStrict: true,
  describe: ({ deadHosts }) => `reset-quorum without ${deadHosts.join(", ")}`,
  validate({ kind, voters, deadHosts, operator, reason }, context) {
    const { snapshot, strict, host: self } = context;
    // A reset fences every host, named or not. A host that only other hosts can reach would not learn of the reset.
    const unnamed = unreachableHosts(snapshot).filter((host) => !deadHosts.includes(host));
    for (const host of [...deadHosts, ...unnamed]) requireUnreachable(host, context);
    if ((strict || snapshot.claims.usesPins) && unnamed.length > 0)
      throw refusal(
        `${unnamed.join(", ")}: unreachable and not named by --dead; a quorum may exist there`,
        `Verify that it is powered off, and add: ${deadOptions(unnamed)}`,
      );
    const survivors = strict
      ? [...reachabilityByHost(snapshot).keys()].filter((host) => !deadHosts.includes(host))
      : [self];
    requireNotHeld(
      snapshot,
      survivors.map((host) => `host/${host}`),
    );
    const { leaseRemainingMs, votersHeard, votersNeeded } = snapshot.claims;
    if (leaseRemainingMs > 0 || votersHeard >= votersNeeded)
      throw refusal(
        `${self} has a quorum (${votersHeard} voters reachable, ${votersNeeded} needed): there is nothing to reset`,
        "To change the voters safely, use `berth fleet voters`.",
      );
    const other = resettingHost(snapshot, deadHosts);
    if (other !== undefined)
      throw refusal(
        `${other} has already begun to reset the quorum; a second reset would split the fleet`,
        `Wait for it, or repeat the command on ${other}.`,
      );
    if (strict && voters !== undefined) requireVoterSet(voters, snapshot, true);
    const age = { memberList: snapshot.members.number, wallClockMs: snapshot.wallClockMs };
    return {
      steps: [{ kind, voters: voters ?? [bootstrapVoter(deadHosts, snapshot)], deadHosts, operator, reason, age }],
    };
  },
});

/** Long enough for a reset on a slow disk, and for the quarantine that follows it. */
const resetMs = 10 * 60_000;

/** A reset takes effect only once it is stored, but its event reaches the other survivors at once. */
export function resettingHost(
  { journals, wallClockMs }: Pick<AgentSnapshot, "journals" | "wallClockMs">,
  dead: readonly HostId[],
): HostId | undefined {
  return [...(journals ?? [])].find(
    ([host, events]) =>
      !dead.includes(host) && events.some(({ code, atMs }) => code === "QUORUM_RESET" && wallClockMs - atMs < resetMs),
  )?.[0];
}

/** The voters store the claims, so this must be a surviving voter. Any host qualifies only if all voters are lost. */
function bootstrapVoter(dead: readonly HostId[], { self, members, claims: { config } }: AgentSnapshot): Voter {
  const disk = members.members.find(({ hostId }) => hostId === self)?.disk;
  const own = config.voters.find(({ host }) => host === self);
  if (own !== undefined && (disk === undefined || disk === own.voter)) return own;
  const surviving = config.voters.map(({ host }) => host).filter((host) => host !== self && !dead.includes(host));
  if (surviving.length === 0 && disk !== undefined) return { voter: disk, host: self };
  throw refusal(
    `${self} is not a voter in configuration ${config.number}, so a new set cannot start from it`,
    `Run it on ${surviving.join(" or ")}.`,
  );
}
