/**
 * `reset-quorum`: no majority of the old set is left, and an operator vouches for what that means (protocol, "Assumptions").
 *
 * The new set is founded from this host's own voter. That voter may lag: a claim that the lost majority chose may be missing
 * here. So *every* known incarnation is fenced, the survivors' included: all of them take their guests down, become a
 * new incarnation and claim again. It costs memory of paused guests and never a double run, if the operator told the truth.
 */
import { ballotAbove } from "../ballot.ts";
import type { OperatorCommand } from "../events.ts";
import { isVoterCountAllowed } from "../quorum.ts";
import type { Rules } from "../rules.ts";
import type { Now } from "../time.ts";
import type { Configuration, HostId, KnownHost } from "../types.ts";
import { allPages } from "../voter/snapshot-source.ts";
import type { VoterState } from "../voter/state.ts";
import type { ChangeContext } from "./parts.ts";
import { type Change, newChange } from "./phases.ts";

/** Incarnations that the lost majority may have granted without this voter's knowledge lie below this distance. */
const unseenIncarnations = 1_000_000;

/** Prepares the copy to the new set; undefined, with a note, when it cannot be founded here. */
export function foundFromReset(
  deps: ChangeContext,
  command: Extract<OperatorCommand, { readonly kind: "reset-quorum" }>,
  now: Now,
): Change | undefined {
  const { membership, outbox, self, holder } = deps;
  const { config } = membership;
  const refusal = whyNotHere(deps, command) ?? whyNotNow(deps, command.deadHosts, now);
  if (refusal !== undefined) {
    outbox.note({ level: "warning", code: "RESET_REFUSED", text: refusal });
    return undefined;
  }
  const { deadHosts, operator, reason } = command;
  const next: Configuration = {
    number: config.number + 1,
    voters: command.voters,
    profile: config.profile,
    quarantineMs: deps.rules.quarantineMs(config),
    reset: { deadHosts, operator, reason },
  };
  const { life } = holder.identity;
  const change = newChange(
    config,
    next,
    "installing",
    ballotAbove(0, self, life),
    `${self}/${life}/reset/${next.number}`,
  );
  const founder = rememberingVoter(deps);
  change.pages = allPages({
    hosts:
      founder === undefined
        ? fenceBlank(next, [self, ...deps.members(), ...config.voters.map(({ host }) => host), ...deadHosts])
        : fenceAll(deps.rules, founder.hosts, deadHosts),
    registers: founder?.registers ?? new Map(),
  });
  outbox.note({ level: "alarm", code: "QUORUM_RESET", text: `${operator}: ${reason}; dead: ${deadHosts.join(", ")}` });
  return change;
}

/** The registers of this host's voter, where it has ever had any. */
function rememberingVoter({ voter }: ChangeContext): VoterState | undefined {
  return voter?.state.activeCfg === undefined ? undefined : voter.state;
}

/** A survivor with a long lease would run its guests on while the new voters give them away. */
function whyNotNow(
  { self, voter, holds, members }: ChangeContext,
  dead: readonly HostId[],
  now: Now,
): string | undefined {
  const held = [
    ...[self, ...members()].filter((host) => holds.holdsHost(host)),
    ...(voter?.state.long.holders(now) ?? []),
  ];
  const alive = [...new Set(held)].filter((host) => !dead.includes(host));
  return alive.length === 0 ? undefined : `held: ${alive.join(", ")}; run \`berth hold [HOST] --end\` there first`;
}

function whyNotHere(
  deps: ChangeContext,
  { voters, deadHosts }: Extract<OperatorCommand, { readonly kind: "reset-quorum" }>,
): string | undefined {
  if (!isVoterCountAllowed(voters.length)) return "a voter set has 1, 3, 5 or 7 voters";
  if (rememberingVoter(deps) !== undefined) return undefined;
  const left = deps.membership.config.voters.filter(({ host }) => host !== deps.self && !deadHosts.includes(host));
  if (left.length === 0) return undefined;
  const names = left.map(({ host }) => host).join(", ");
  return `voters of the current set still store the claims: reset the quorum on ${names}, or declare the lost hosts dead`;
}

/**
 * Above every incarnation of a host that can join this configuration. Such a host knew an older one only, and incarnations grow by single steps,
 * by {@link unseenIncarnations} with a reset, and up to the fence of an older configuration where that was founded blank.
 */
function blankFence({ number }: Configuration): number {
  return number * 1_000 * unseenIncarnations;
}

function fenceBlank(next: Configuration, hosts: readonly HostId[]): Map<HostId, KnownHost> {
  const until = blankFence(next);
  return new Map(hosts.map((host) => [host, { inc: until, nonce: "", fenced: until }]));
}

function fenceAll(
  rules: Rules,
  hosts: ReadonlyMap<HostId, KnownHost>,
  dead: readonly HostId[],
): Map<HostId, KnownHost> {
  const fenced = new Map<HostId, KnownHost>();
  for (const host of new Set([...hosts.keys(), ...dead])) {
    const known = hosts.get(host);
    if (known !== undefined && !rules.fencesAtReset(dead.includes(host))) {
      fenced.set(host, known);
      continue;
    }
    const until = Math.max(known?.inc ?? 0, known?.fenced ?? 0) + unseenIncarnations;
    fenced.set(host, { inc: until, nonce: "", fenced: until });
  }
  return fenced;
}
