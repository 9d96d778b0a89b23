import { majority, type Profile, profiles } from "@berth/claims";
import { watchdogSetUpCommand } from "@berth/dead-man/watchdog/watchdog-reset-time";
import { refuseUnderStandby } from "@berth/fleet/membership/standby-refusal";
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

function requireWatchdogs(profile: Profile, members: readonly Reachability[], snapshot: AgentSnapshot): void {
  if (profile.watchdogMs === 0 && snapshot.claims.config.profile.watchdogMs === 0) return;
  const hypervisors = members.filter(({ member }) => member?.hypervisor === true);
  const problems = hypervisors.flatMap((host) => watchdogProblem(profile, host, snapshot) ?? []);
  if (problems.length === 0) return;
  const need =
    profile.watchdogMs === 0
      ? "allows no time for a watchdog device"
      : `needs a watchdog device that resets each host within ${profile.watchdogMs / 1000} s`;
  const repair =
    profile.watchdogMs === 0 ? "see `watchdog` in the configuration" : `run \`${watchdogSetUpCommand}\` on those hosts`;
  throw refusal(
    `profile ${profile.name} ${need}: ${problems.join("; ")}`,
    `Choose another profile, or ${repair}. With --ignore-watchdog, a guest that cannot be killed may run on after its failover.`,
  );
}

function watchdogProblem({ watchdogMs }: Profile, { host, isReachable }: Reachability, { watchdogs }: AgentSnapshot) {
  const report = isReachable ? watchdogs?.get(host) : undefined;
  if (report === undefined) return `the device of ${host} is unknown`;
  if (watchdogMs === 0) return report.state === "absent" ? undefined : `${host} has one`;
  if (report.state === "absent") return `${host} has none`;
  if (report.state !== "fed") return `the device of ${host} does not work`;
  const { timeoutMs = 0 } = report;
  return timeoutMs > watchdogMs ? `the device of ${host} waits ${timeoutMs / 1000} s` : undefined;
}
