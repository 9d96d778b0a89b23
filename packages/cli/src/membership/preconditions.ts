/** The checks take the current voters and guest owners from the running agent, or else from this host's store. */

import type { DiskView } from "@berth/fleet/membership/leave-fleet";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { operatorName, prepare, requesterName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { guestsWithDataOnlyOn } from "../guests/local-data.ts";
import { type FleetOptions, stateDirOf } from "./fleet-options.ts";

export interface KnownVoters {
  readonly config: DiskView["config"];
  /** Data from the store may be stale, because nothing has updated it since the agent stopped. */
  readonly from: "agent" | "store";
  /** Whether a host has the fleet key; undefined if the host has not reported it. */
  readonly signs: (host: string) => boolean | undefined;
}

export async function knownVoters(options: FleetOptions, session: Session): Promise<KnownVoters> {
  try {
    const { claims, troubles } = await (await connect(options, session)).snapshot();
    return { config: claims.config, from: "agent", signs: (host) => troubles?.get(host)?.signs };
  } catch (error) {
    if (!hasCode(error, "AGENT_UNREACHABLE")) throw error;
    const { readDiskView } = await import("@berth/fleet/membership/leave-fleet");
    return {
      config: (await readDiskView(await stateDirOf(options, session))).config,
      from: "store",
      signs: () => undefined,
    };
  }
}

/** Returns one clause for each reason not to remove the host. @throws AgentError AGENT_UNREACHABLE */
async function removalBlockers(host: string, options: FleetOptions, session: Session): Promise<readonly string[]> {
  const client = await connect(options, session);
  const { config } = (await client.snapshot()).claims;
  const claims = (await client.list("claims")).items;
  const owned = [...new Set(claims.filter(({ owner }) => owner === host).map(({ guest }) => guest))];
  const stranded = await guestsWithDataOnlyOn(host, client);
  return [
    ...(stranded.length === 0 ? [] : [`it has the only data of ${stranded.join(", ")}`]),
    ...(owned.length === 0 ? [] : [`it owns ${owned.length === 1 ? "guest" : "guests"} ${owned.join(", ")}`]),
    ...(config.voters.some((voter) => voter.host === host) ? ["it is one of the voters"] : []),
  ];
}

/** Whether the host votes, and the other voters that are up would be no quorum without it. False without an agent. */
export async function isNeededForQuorum(host: string, options: FleetOptions, session: Session): Promise<boolean> {
  try {
    const { majority } = await import("@berth/claims");
    const { claims, peers, self } = await (await connect(options, session)).snapshot();
    const up = [self, ...peers.flatMap(({ state, member }) => (state === "up" ? member.hostId : []))];
    const serving = claims.config.voters.filter((voter) => up.includes(voter.host));
    return serving.length === majority(claims.config.voters.length) && serving.some((voter) => voter.host === host);
  } catch (error) {
    if (!hasCode(error, "AGENT_UNREACHABLE")) throw error;
    return false;
  }
}

/** Without a running agent, no hold is known and the check passes. @throws AgentError REFUSED */
export async function refuseInHold(options: FleetOptions, session: Session): Promise<void> {
  try {
    await prepare(await connect(options, session), {
      command: { kind: "change-members" },
      operator: requesterName(session),
    });
  } catch (error) {
    if (!hasCode(error, "AGENT_UNREACHABLE")) throw error;
  }
}

export interface ForceOptions {
  readonly force?: true;
  readonly reason?: string;
  readonly operator?: string;
}

/** `--force` with a reason overrides the check. @throws CliError REFUSED, USAGE; AgentError AGENT_UNREACHABLE */
export async function refuseIfBlocked(
  what: { readonly host: string; readonly act: string; readonly remedy: string },
  forceOptions: ForceOptions,
  options: FleetOptions,
  session: Session,
): Promise<void> {
  const { host, act: action, remedy } = what;
  if (forceOptions.force === true) return recordForced(action, forceOptions, options, session);
  const blockers = await removalBlockers(host, options, session);
  if (blockers.length === 0) return;
  throw new CliError("REFUSED", `${action}: refused, because ${blockers.join(" and ")}`, { remedy });
}

/** Records a forced action in the audit trail. @throws CliError USAGE without a reason */
export async function recordForced(
  action: string,
  { reason, operator }: ForceOptions,
  options: FleetOptions,
  session: Session,
): Promise<void> {
  if (reason === undefined || reason.trim() === "") {
    throw new CliError("USAGE", "--force requires --reason TEXT, for the audit trail");
  }
  await recordDone(action, { reason, operator: operatorName(operator, session) }, options, session);
}

export async function recordDone(
  action: string,
  { reason, operator }: ForceOptions,
  options: FleetOptions,
  session: Session,
): Promise<void> {
  const { appendAudit } = await import("@berth/fleet/membership/audit-trail");
  const at = new Date(session.terminal.nowMs()).toISOString();
  appendAudit(await stateDirOf(options, session), {
    at,
    operator: operator ?? requesterName(session),
    act: action,
    reason: reason ?? "",
  });
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && (error as { code?: unknown }).code === code;
}
