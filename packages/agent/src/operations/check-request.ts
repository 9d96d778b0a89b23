import type { HostId } from "@berth/claims";
import { guestHold, holdAgainst, refuseHeld } from "@berth/fleet/membership/holds";
import { type Job, needsQuorum, stepTraits } from "@berth/records/jobs/job";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import { rulesOfChosenHosts } from "./chosen-hosts.ts";
import { type Command, operationOf } from "./command-table.ts";
import { hasQuorum, refusal } from "./host-checks.ts";
import type { Effect } from "./operation.ts";

export interface OperationRequest {
  readonly command: Command;
  /** The host that executes the command. @default this host; for a strict request about a guest, its owner */
  readonly host?: HostId | undefined;
  readonly operator?: string | undefined;
  readonly strict?: boolean | undefined;
  readonly dry_run?: boolean | undefined;
}

/** What a request did or, in a dry run, would do. Sent in API responses, so its field names are fixed. */
export interface Plan extends Effect {
  readonly fleet: string;
  readonly asSeenBy: HostId;
  readonly host: HostId;
  /** The host is unreachable, and executes the command when it returns. */
  readonly stored?: true;
}

/** Marks a request from another host. `remoteOrders` is whether this host's configuration accepts remote commands. */
export interface RemoteOrigin {
  readonly remoteOrders: boolean;
}

const movesGuests: readonly Command["kind"][] = ["balance", "drain", "move", "plan-maintenance", "release", "retry"];

/** Pure, and shared by execution and dry runs. @throws AgentError */
export function checkRequest(request: OperationRequest, snapshot: AgentSnapshot, origin?: RemoteOrigin): Plan {
  const { command, strict = false } = request;
  const { fleet, self, claims } = snapshot;
  const operation = operationOf(command);
  if (origin?.remoteOrders === false)
    throw new AgentError(
      "NOT_AUTHORISED",
      `${self} accepts no remote commands (remote_orders: false in its configuration)`,
    );
  const host = request.host ?? (strict ? operation.target?.(command, snapshot) : undefined) ?? self;
  if (operation.access === undefined && (origin !== undefined || host !== self))
    throw new AgentError("NOT_AUTHORISED", `${command.kind} cannot be sent to another host`);
  authoriseCallTo(host, snapshot);
  if (operation.access === "dry-run" && request.dry_run !== true)
    throw new AgentError("OPERATION_INVALID", `${command.kind} is only a check`, { remedy: 'add "dry_run": true' });
  const effect = operation.validate(command, { snapshot, host, strict, remote: origin !== undefined });
  if (claims.shutdown?.fleet !== undefined && movesGuests.includes(command.kind))
    throw new AgentError("REFUSED", "the fleet is shut down, so no guest moves or starts", {
      remedy: "`berth fleet shutdown --cancel` ends the shutdown",
    });
  for (const step of effect.steps) refuseHeld(holdAgainst(step, host, claims));
  return { fleet, asSeenBy: self, host, ...effect, ...rulesOfChosenHosts(command, effect, host, snapshot) };
}

/**
 * Checks a job where its command is given, and again on the host that runs it.
 * @param changesRunningGuest the command waits until the running guest follows the policy, which a hold prevents
 * @throws AgentError
 */
export function checkJob(
  job: Pick<Job, "guests" | "steps">,
  snapshot: AgentSnapshot,
  changesRunningGuest = false,
): void {
  const changesPower = job.steps.some(({ kind }) => stepTraits[kind].changesPower);
  if (changesRunningGuest || changesPower)
    for (const guest of job.guests) refuseHeld(guestHold(snapshot.claims, guest));
  if (needsQuorum(job)) requireJobQuorum(snapshot);
  if (changesPower && !hasQuorum(snapshot)) for (const guest of job.guests) refuseOwned(guest, snapshot);
}

/** An owner without a lease leaves its guest as it is, so the command would time out and take effect much later. */
function refuseOwned(guest: string, snapshot: AgentSnapshot): void {
  const view = snapshot.claims.guests.find((each) => each.guest === guest);
  const owner = view?.claim?.owner;
  const needsLease = view?.isInGossipMode !== true || view.phase === "isolated";
  if (owner && needsLease && reachabilityByHost(snapshot).get(owner)?.isReachable)
    throw refusal(
      `${snapshot.self} has no quorum, without which ${owner} cannot shut ${guest} down`,
      "see `berth status`, and repeat the command when the quorum is back",
    );
}

export function requireJobQuorum(snapshot: AgentSnapshot): void {
  if (!hasQuorum(snapshot))
    throw refusal(
      `${snapshot.self} has no quorum, which has to record the job`,
      "see `berth status`, or try another host",
    );
}

export function isObserver({ self, members }: Pick<AgentSnapshot, "self" | "members">): boolean {
  return members.members.some(({ hostId, role }) => hostId === self && role === "observer");
}

/** Peers drop an observer's calls without replying, so the caller would wait for its timeout. */
export function authoriseCallTo(host: HostId, snapshot: Pick<AgentSnapshot, "self" | "members">): void {
  const { self } = snapshot;
  if (host === self || !isObserver(snapshot)) return;
  throw new AgentError("NOT_AUTHORISED", `${self} is an observer: it cannot send commands to other hosts`, {
    remedy: "run it on a host whose role is voter or member",
  });
}
