import { majority, type Profile, profiles } from "@berth/claims";
import { refuseUnderStandby } from "@berth/fleet/membership/standby-refusal";
import { levelOf } from "@berth/p2p/transport/protocol-names";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { type Reachability, reachabilityByHost } from "../../status/views/reachability.ts";
import { refusal } from "../host-checks.ts";
import { operation } from "../operation.ts";

export const changeProfile = operation({
  schema: z.strictObject({
    kind: z.literal("change-profile"),
    profile: z.enum(Object.keys(profiles) as (keyof typeof profiles)[]),
    ignore_watchdog: z.boolean().optional(),
    force: z.boolean().optional(),
  }),
  response: ["unchanged", "left_out"],
  describe: ({ profile }) => `change-profile to ${profile}`,
  detail: ({ ignore_watchdog, force }) =>
    [ignore_watchdog && "ignoring watchdog devices", force && "forced"].filter(Boolean).join(", ") || undefined,
  validate({ kind, profile: name, ignore_watchdog, force }, { snapshot }) {
    const profile = profiles[name];
    const members = [...reachabilityByHost(snapshot).values()].filter(
      ({ member }) => member && member.role !== "observer",
    );
    if (!members.some(({ self }) => self))
      throw new AgentError("NOT_AUTHORISED", `${snapshot.self} is an observer or no longer a member`, {
        remedy: "Change the profile on a host whose role is voter or member.",
      });
    if (name === snapshot.claims.config.profile.name) return { steps: [], unchanged: true };
    if (force !== true) refuseUnderStandby(snapshot.claims);
    requireVoters(snapshot, force === true);
    if (ignore_watchdog !== true) requireWatchdogs(profile, members, snapshot);
    return {
      steps: [{ kind, profile, ...(force === true && { force }) }],
      left_out: members.filter(({ isReachable }) => !isReachable).map(({ host }) => host),
    };
  },
});

/** All voters must be reachable: one that misses the change stops voting until it receives the new configuration. */
function requireVoters(snapshot: AgentSnapshot, isForced: boolean): void {
  const { config, extendedLeases = [], standbysWithGuests = [] } = snapshot.claims;
  const onStandby = [
    ...standbysWithGuests,
    ...extendedLeases.flatMap(({ host, isStandby }) => (isStandby ? host : [])),
  ];
  const hosts = config.voters.map(({ host }) => host);
  const unreachable = hosts.filter((host) => reachabilityByHost(snapshot).get(host)?.isReachable !== true);
  // A forced change leaves out voters under a standby, provided that the others can complete it.
  const hasMajority = hosts.length - unreachable.length >= majority(hosts.length);
  const absent = unreachable.filter((host) => !(isForced && hasMajority && onStandby.includes(host)));
  if (absent.length === 0) return;
  throw refusal(
    `the profile can change only while every voter is reachable; unreachable: ${absent.join(", ")}`,
    "Start the missing voters, or replace them with `berth fleet voters --set`.",
  );
}

/** @until 0.7.0: the claims of release 0.5.0 do not state its device's timeout, so the profile must allow for that. */
function requireWatchdogs(profile: Profile, members: readonly Reachability[], { watchdogs }: AgentSnapshot): void {
  const problems = members.flatMap(({ host, self, peer }) => {
    const { state = "absent", timeoutMs = 1 } = watchdogs?.get(host) ?? {};
    const isTooSlow = state !== "absent" && timeoutMs > profile.watchdogMs;
    return isTooSlow && !self && levelOf(peer?.features ?? []) < 6 ? host : [];
  });
  if (problems.length === 0) return;
  throw refusal(
    `profile ${profile.name} allows too little time for the watchdog device of ${problems.join(", ")}`,
    "Choose another profile, or upgrade Berth there first. With --ignore-watchdog, a guest that cannot be killed may run on after its failover.",
  );
}
