/**
 * `reset-quorum`: no majority of the old set is left, and an operator takes responsibility for the consequences
 * (protocol, "Assumptions").
 *
 * The new set is created from this host's own voter, which may lag and lack a claim that the lost majority chose. So
 * *every* known incarnation is fenced, including the survivors': they all stop their guests, begin a new incarnation
 * and claim again. This loses the memory of paused guests, but causes no split brain if the operator's statement is
 * true.
 */

import { ballotAbove } from "../base/ballot.ts";
import { numberAfterReset } from "../base/epochs.ts";
import type { OperatorCommand } from "../base/events.ts";
import { isVoterCountAllowed } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { Configuration, GuestId, HostId, KnownHost, Register } from "../base/types.ts";
import type { Rules } from "../rules/rules.ts";
import { allPages } from "../voter/snapshot-source.ts";
import type { VoterState } from "../voter/state.ts";
import type { ChangeContext } from "./context.ts";
import { type Change, newChange } from "./phases.ts";

/** Upper bound on how many incarnations the lost majority may have granted without this voter's knowledge. */
const unseenIncarnations = 1_000_000;

export type AmendRegisters = (stored: ReadonlyMap<GuestId, Register>) => Map<GuestId, Register>;

/** Prepares the copy for the new set. Logs the reason and returns undefined if this host cannot reset the quorum. */
export function changeFromReset(
  deps: ChangeContext,
  command: Extract<OperatorCommand, { readonly kind: "reset-quorum" }>,
  amend: AmendRegisters,
  now: Now,
): Change | undefined {
  const { membership, outbox, self, holder } = deps;
  const { config } = membership;
  const refusal = whyNotHere(deps, command) ?? whyNotNow(deps, command.deadHosts, now);
  if (refusal !== undefined) {
    outbox.log({ level: "warning", code: "RESET_REFUSED", text: refusal });
    return undefined;
  }
  const { deadHosts, operator, reason, age } = command;
  const source = activatedVoterState(deps);
  const next: Configuration = {
    number: numberAfterReset(config.number, age),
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
  const members = [self, ...deps.members(), ...config.voters.map(({ host }) => host)];
  change.pages = allPages({
    hosts:
      source !== undefined && deps.rules.boundsIncarnations(source.activeCfg === config.number)
        ? fenceAll(deps.rules, source.hosts, members, deadHosts)
        : fenceBlank(next, [...members, ...deadHosts, ...(source?.hosts.keys() ?? [])]),
    registers: amend(source?.registers ?? new Map()),
  });
  outbox.log({ level: "alarm", code: "QUORUM_RESET", text: `${operator}: ${reason}; dead: ${deadHosts.join(", ")}` });
  return change;
}

/** Returns the state of this host's voter, if it was ever active. */
function activatedVoterState({ voter }: ChangeContext): VoterState | undefined {
  return voter?.state.activeCfg === undefined ? undefined : voter.state;
}

/** Refuses while a survivor has a hold: its long lease would keep guests running that the new voters give away. */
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
  if (activatedVoterState(deps) !== undefined) return undefined;
  const left = deps.membership.config.voters.filter(({ host }) => host !== deps.self && !deadHosts.includes(host));
  if (left.length === 0) return undefined;
  const names = left.map(({ host }) => host).join(", ");
  return `voters of the current set still store the claims: reset the quorum on ${names}, or declare the lost hosts dead`;
}

/**
 * Returns a fence above every incarnation of any host that can join this configuration. Such a host knew only older
 * configurations, and its incarnation grows by one at a time, by {@link unseenIncarnations} at a reset, or up to the
 * fence of an older configuration that was created by this function.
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
  members: readonly HostId[],
  dead: readonly HostId[],
): Map<HostId, KnownHost> {
  const fenced = new Map<HostId, KnownHost>();
  for (const host of new Set([...hosts.keys(), ...members, ...dead])) {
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
