import { fenceRefusal, type HostId } from "@berth/claims";
import { hostHold, refuseHeld } from "@berth/fleet/membership/holds";
import { closestWord } from "@berth/policy/closest-word";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { type Reachability, reachabilityByHost } from "../status/views/reachability.ts";
import type { Context } from "./operation.ts";
import { remoteFailure } from "./remote-failure.ts";

export function refusal(message: string, remedy?: string): AgentError {
  return new AgentError("REFUSED", message, remedy === undefined ? {} : { remedy });
}

export function notFound(message: string, typed: string, known: Iterable<string>): AgentError {
  const near = closestWord(typed, [...known]);
  return new AgentError("NOT_FOUND", message, near === undefined ? {} : { remedy: `Did you mean ${near}?` });
}

export function requireHost(host: HostId, snapshot: AgentSnapshot): Reachability {
  const hosts = reachabilityByHost(snapshot);
  const found = hosts.get(host);
  if (found === undefined) throw notFound(`the fleet of ${snapshot.self} has no host "${host}"`, host, hosts.keys());
  return found;
}

/** False unless the request is strict. Throws for a remote command, which a witness rejects. */
export function isForWitness({ snapshot, host, strict, remote }: Context): boolean {
  if (!strict && !remote) return false;
  const isWitness = requireHost(host, snapshot).member?.hypervisor === false;
  if (isWitness && remote) throw new AgentError("OPERATION_INVALID", `${host} is a witness and has no guests`);
  return isWitness;
}

/**
 * Refuses to fence a reachable host. The protocol fences a host solely on the operator's assertion, so every command
 * that fences calls this, for every caller. Only a strict request must name a member, because a removed host may still
 * own guests.
 */
export function requireUnreachable(host: HostId, { snapshot, strict }: Context): void {
  const status = strict ? requireHost(host, snapshot) : reachabilityByHost(snapshot).get(host);
  const extended = fenceRefusal(snapshot.claims.extendedLeases, snapshot.self, host);
  if (extended !== undefined && status?.isReachable !== true) throw refusal(extended.why, extended.remedy);
  if (status === undefined) return;
  const { self, isReachable, peer, heardBy } = status;
  if (self) throw refusal(`${host} is this host: it cannot be fenced while it runs`);
  if (heardBy.length > 0)
    throw refusal(
      `${host} is reachable from ${heardBy.join(", ")}, though not from ${snapshot.self}: its guests may be running`,
      `Check the link between ${snapshot.self} and ${host}. If ${host} has just failed, try again in a few seconds.`,
    );
  if (isReachable || peer?.state === "incompatible")
    throw refusal(
      `${host} is reachable: it is not dead, and its guests may be running`,
      `To move its guests safely: berth drain ${host}`,
    );
}

/** For a command whose next step contacts `host`: fails as a remote command would, with the reason and a remedy. */
export function requireReachable(host: HostId, snapshot: AgentSnapshot): void {
  const peer = snapshot.peers.find(({ member }) => member.hostId === host);
  if (peer === undefined || peer.state === "up") return;
  if (peer.state === "incompatible") throw remoteFailure(host, { kind: "too-old" }, snapshot);
  const { heardAgeMs, heardBy = [] } = peer;
  throw remoteFailure(
    host,
    { kind: "not-reached", heardBy, ...(heardAgeMs !== undefined && { heardAgeMs }) },
    snapshot,
  );
}

export function unreachableHosts(snapshot: AgentSnapshot): HostId[] {
  return [...reachabilityByHost(snapshot).values()].filter(({ isReachable }) => !isReachable).map(({ host }) => host);
}

export function deadOptions(hosts: readonly HostId[]): string {
  return hosts.map((host) => `--dead ${host} --i-have-fenced ${host}`).join(" ");
}

function reachableVoters(snapshot: AgentSnapshot): HostId[] {
  return snapshot.claims.config.voters
    .map(({ host }) => host)
    .filter((host) => reachabilityByHost(snapshot).get(host)?.isReachable);
}

/** Explains why the fleet would have no quorum without `host`. Undefined if it would have one. */
export function quorumLossWithout(host: HostId, snapshot: AgentSnapshot): string | undefined {
  const { config, votersNeeded } = snapshot.claims;
  const reachable = reachableVoters(snapshot);
  if (!reachable.includes(host) || reachable.length > votersNeeded) return undefined;
  const away = config.voters.map((voter) => voter.host).filter((voter) => !reachable.includes(voter));
  const why = away.length === 0 ? "it is the only voter" : `${away.join(", ")} cannot be reached`;
  return `the fleet has no quorum without ${host}, because ${why}`;
}

export function hasQuorum(snapshot: AgentSnapshot): boolean {
  const { claims, self } = snapshot;
  // The long lease of a held host does not prove that the voters are reachable now.
  const isRenewed =
    claims.leaseRemainingMs > 0 && hostHold(claims, self) === undefined && claims.quorumLeftWith === undefined;
  return isRenewed || reachableVoters(snapshot).length >= claims.votersNeeded;
}

/** The voters do the fencing, so without a quorum the command would have no effect. */
export function requireQuorum(snapshot: AgentSnapshot): void {
  if (hasQuorum(snapshot)) return;
  const { self, claims } = snapshot;
  const reachable = reachableVoters(snapshot);
  const where = reachable.includes(self) ? self : (reachable[0] ?? self);
  const reset = `berth reset-quorum ${deadOptions(unreachableHosts(snapshot))} --reason TEXT`;
  throw refusal(
    `${self} reaches ${reachable.length} of the voters, and fencing needs ${claims.votersNeeded}: no guest would move`,
    `Bring a voter back. If they are permanently lost, run on ${where}: ${reset}`,
  );
}

/** Refuses if one of the subjects or the whole fleet is held. @param subjects hold subjects such as `host/h2` */
export function requireNotHeld({ claims }: AgentSnapshot, subjects: readonly string[]): void {
  refuseHeld(claims.holds?.orders.find(({ subject }) => subject === "fleet" || subjects.includes(subject)));
}
