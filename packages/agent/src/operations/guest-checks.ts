import type { GuestId, HostId } from "@berth/claims";
import { obstacleTo, type Purpose } from "@berth/claims";
import { guestWord, shellWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { isUnderWay, type JobItem, shortId } from "../status/items/job-items.ts";
import { type KnownGuest, knownGuests } from "../status/views/fleet-guests.ts";
import { conditionsOn, describeObstacle } from "../status/views/host-obstacles.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import { notFound, refusal, requireHost } from "./host-checks.ts";

/** This host's own protocol state decides whether it is the owner; for other hosts the newest claim decides. */
export function ownerOf({ view, claim }: KnownGuest, self: HostId): HostId | undefined {
  if (view?.owned === true) return self;
  const owner = claim?.claim.owner ?? undefined;
  return owner === self ? undefined : owner;
}

export function guestsOwnedBy(host: HostId, snapshot: AgentSnapshot): KnownGuest[] {
  return [...knownGuests(snapshot).values()].filter((known) => ownerOf(known, snapshot.self) === host);
}

/** Includes the claims of the host's earlier incarnations. */
export function guestsClaimedBy(host: HostId, snapshot: AgentSnapshot): KnownGuest[] {
  return [...knownGuests(snapshot).values()].filter(({ claim }) => claim?.claim.owner === host);
}

export function requireGuest(guest: GuestId, snapshot: AgentSnapshot): KnownGuest {
  const guests = knownGuests(snapshot);
  const known = guests.get(guest);
  if (known === undefined) throw notFound(`${snapshot.self} knows of no guest "${guest}"`, guest, guests.keys());
  return known;
}

export function requireOwner({ guest }: { readonly guest: GuestId }, snapshot: AgentSnapshot): HostId {
  const owner = ownerOf(requireGuest(guest, snapshot), snapshot.self);
  if (owner === undefined)
    throw refusal(`no host owns ${guest}`, `\`berth explain guest/${shellWord(guest)}\` shows why.`);
  return owner;
}

/** The check that the owner makes before it releases a guest. */
export function requireOwnedHere(guest: GuestId, to: HostId | undefined, snapshot: AgentSnapshot): void {
  const { self } = snapshot;
  if (knownGuests(snapshot).get(guest)?.view?.owned !== true)
    throw new AgentError("OPERATION_INVALID", `${self} does not own ${guest}`);
  if (to === self) throw new AgentError("OPERATION_INVALID", `${self} already has ${guest}`);
}

export function obstacleOn(
  host: HostId,
  guest: GuestId,
  snapshot: AgentSnapshot,
  purpose: Purpose,
): string | undefined {
  const subject = { snapshot, guest, on: requireHost(host, snapshot), known: knownGuests(snapshot).get(guest) };
  const obstacle = obstacleTo(purpose, conditionsOn(subject));
  return obstacle && describeObstacle(obstacle, subject);
}

export function requireDestination(
  guest: GuestId,
  owner: HostId,
  to: HostId,
  snapshot: AgentSnapshot,
  purpose: Purpose,
): void {
  if (to === owner) throw refusal(`${to} already owns ${guest}: there is nothing to move`);
  const obstacle = obstacleOn(to, guest, snapshot, purpose);
  if (obstacle === undefined) return;
  throw refusal(
    `${to} would not take ${guest}: ${obstacle}`,
    `\`berth explain ${guestWord(guest)} --on ${to}\` has the details.`,
  );
}

/** Returns why the guest would stay off if its owner released it, or undefined if another host can take it. */
export function whyStranded(
  { guest, promise }: KnownGuest,
  owner: HostId,
  snapshot: AgentSnapshot,
  purpose: Purpose,
): string | undefined {
  if (promise === undefined) return `the policy of ${snapshot.self} does not promise ${guest}`;
  const obstacles: string[] = [];
  for (const host of reachabilityByHost(snapshot).keys()) {
    if (host === owner) continue;
    const obstacle = obstacleOn(host, guest, snapshot, purpose);
    if (obstacle === undefined) return undefined;
    obstacles.push(`${host}: ${obstacle}`);
  }
  return obstacles.join("; ") || "the fleet has no other host";
}

/** @throws AgentError REFUSED if an unfinished job of the guest conflicts with the command */
export function refuseDuringJob(
  guest: GuestId,
  { jobs = [] }: Pick<AgentSnapshot, "jobs">,
  conflicts: (job: JobItem) => boolean,
): void {
  const job = jobs.find((each) => isUnderWay(each) && each.guests.includes(guest) && conflicts(each));
  if (job === undefined) return;
  const waits = job.state === "waiting" ? `, which waits: ${job.reason}` : "";
  throw new AgentError("REFUSED", `another command is still working on ${guest}: \`berth ${job.command}\`${waits}`, {
    condition: "JOB_CONFLICT",
    remedy: `\`berth get jobs\` shows its progress, and \`berth cancel ${shortId(job)}\` ends it if that is safe.`,
  });
}
