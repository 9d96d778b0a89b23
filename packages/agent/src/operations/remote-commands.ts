/**
 * Only the owner of a claim can release it, so a command is sent to the owner's agent over the members' authenticated
 * stream, and executed as if it had been entered there. A command that was sent is never retried: if no response arrives in
 * time it may have been accepted, and the sender is told so. Both hosts audit the operator and the origin before
 * anything happens.
 */
import type { HostId } from "@berth/claims";
import type { AuditEntry } from "@berth/fleet/membership/audit-trail";
import type { RemoteCommand } from "@berth/p2p/agent-notice";
import type { FleetMember } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { orderShape } from "@berth/p2p/schemas/notice-schema";
import { TokenBucket } from "@berth/p2p/transport/token-bucket";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { z } from "zod";
import { declareCalls } from "../core/call-table.ts";
import { type NoResponse, NoResponseError } from "../core/peer-rpc.ts";
import type { Caller } from "../core/rpc.ts";

export type RemoteOutcome =
  /** The other host accepted the command and is executing it. */
  | { readonly kind: "taken" }
  | { readonly kind: "refused"; readonly reason: string; readonly error?: AgentError }
  | { readonly kind: "unknown-host" }
  /** `who` (this host or the target) is an observer or not a member, and can neither send nor receive commands. */
  | { readonly kind: "not-entitled"; readonly who: HostId }
  /** Not sent. `heardAgeMs` is absent if there was never contact. `heardBy` lists peers that still reach the host. */
  | { readonly kind: "not-reached"; readonly heardAgeMs?: number; readonly heardBy: readonly HostId[] }
  /** Not sent: the host's release does not support remote commands. */
  | { readonly kind: "too-old" }
  /** Not sent: this host cannot write the audit entry, or has too many pending commands. */
  | { readonly kind: "not-recorded"; readonly reason: string }
  /** Sent, but no response arrived. The command may have been accepted. */
  | { readonly kind: "unanswered"; readonly afterMs: number };

export interface RemoteCommandDependencies {
  readonly rpc: Caller<typeof orderCalls>;
  readonly self: HostId;
  readonly members: () => readonly FleetMember[];
  readonly peers: () => readonly MemberStatus[];
  /** Executes another host's command, or rejects with the reason for refusing it. */
  readonly execute: (command: RemoteCommand, from: HostId, operator: string) => Promise<void>;
  readonly record: (entry: Pick<AuditEntry, "operator" | "act" | "reason">) => Promise<void>;
  /** `host` is the other host. */
  readonly log: (text: string, host: HostId, level: "info" | "warning") => void;
  /** Monotonic time in milliseconds. */
  readonly nowMs: () => number;
}

/** An agent that takes longer is frozen or partitioned. Must be shorter than the 5 s timeout of the local API. */
export const responseTimeoutMs = 3_000;
const maxPending = 64;
/** Per sending host. Admits a script that releases guests one by one, but keeps a flood out of the audit trail. */
const commandRate = { burst: 20, perSecond: 2 };

export const orderCalls = declareCalls(
  { timeoutMs: responseTimeoutMs },
  {
    /** `operator` is the user name as reported by the sender. An accepted command may not have finished. */
    order: [z.strictObject(orderShape), z.object({})],
  },
);

export class RemoteCommands {
  readonly #deps: RemoteCommandDependencies;
  readonly #tokenBuckets = new Map<HostId, TokenBucket>();
  #pending = 0;

  constructor(deps: RemoteCommandDependencies) {
    this.#deps = deps;
    deps.rpc.register({ order: (from, { command, operator }) => this.#handleCommand(from, command, operator) });
  }

  /** Never rejects. */
  async send(host: HostId, command: RemoteCommand, operator: string): Promise<RemoteOutcome> {
    const outcome = this.#obstacle(host) ?? (await this.#send(host, command, operator));
    const { text, level } = describeOutcome(outcome);
    this.#deps.log(`${operator} asked ${host} to ${describeCommand(command)}: ${text}`, host, level);
    return outcome;
  }

  #obstacle(host: HostId): RemoteOutcome | undefined {
    const { members, self, peers } = this.#deps;
    const byName = new Map(members().map((member) => [member.hostId, member]));
    const own = byName.get(self);
    if (own === undefined || own.role === "observer") return { kind: "not-entitled", who: self };
    const other = byName.get(host);
    if (other === undefined) return { kind: "unknown-host" };
    if (other.role === "observer") return { kind: "not-entitled", who: host };
    const peer = peers().find(({ member }) => member.hostId === host);
    if (peer?.state === "incompatible") return { kind: "too-old" };
    if (peer?.state === "up") return undefined;
    const age = peer?.heardAgeMs === undefined ? {} : { heardAgeMs: peer.heardAgeMs };
    return { kind: "not-reached", ...age, heardBy: peer?.heardBy ?? [] };
  }

  async #send(host: HostId, command: RemoteCommand, operator: string): Promise<RemoteOutcome> {
    const { record, rpc, self } = this.#deps;
    if (this.#pending >= maxPending)
      return { kind: "not-recorded", reason: "too many remote commands are waiting for a reply" };
    try {
      await record({ operator, act: `ask ${host} to ${describeCommand(command)}`, reason: `requested on ${self}` });
    } catch (error) {
      return { kind: "not-recorded", reason: reasonOf(error) };
    }
    this.#pending += 1;
    try {
      await rpc.call(host, "order", { command, operator });
      return { kind: "taken" };
    } catch (error) {
      if (error instanceof NoResponseError) return outcomeOf(error.outcome, host);
      return { kind: "refused", reason: reasonOf(error), ...(error instanceof AgentError && { error }) };
    } finally {
      this.#pending -= 1;
    }
  }

  async #handleCommand(from: HostId, command: RemoteCommand, operator: string): Promise<Record<string, never>> {
    // Rate-limited commands are not logged, because a line for each would flood the log.
    if (this.#isRateLimited(from)) throw new AgentError("OPERATION_INVALID", "too many remote commands from that host");
    const summary = `${operator} on ${from} asked this host to ${describeCommand(command)}`;
    await this.#auditAndExecute(from, command, operator).catch((error: unknown) => {
      this.#deps.log(`${summary}: ${reasonOf(error)}`, from, "warning");
      throw error;
    });
    this.#deps.log(`${summary}: accepted`, from, "info");
    return {};
  }

  async #auditAndExecute(from: HostId, command: RemoteCommand, operator: string): Promise<void> {
    const { record, execute, peers } = this.#deps;
    try {
      await record({ operator, act: describeCommand(command), reason: `requested on ${from}` });
    } catch (error) {
      throw new AgentError("OPERATION_INVALID", `it cannot write the audit trail: ${reasonOf(error)}`);
    }
    // The sender may have been removed from the fleet while the audit entry was being written.
    if (!peers().some(({ member }) => member.hostId === from && member.role !== "observer"))
      throw new AgentError("OPERATION_INVALID", `${from} is not a member`);
    return execute(command, from, operator);
  }

  #isRateLimited(from: HostId): boolean {
    const bucket = this.#tokenBuckets.get(from) ?? new TokenBucket(commandRate);
    this.#tokenBuckets.set(from, bucket);
    return !bucket.take(1, this.#deps.nowMs());
  }
}

function outcomeOf(outcome: NoResponse, host: HostId): RemoteOutcome {
  if (outcome.kind === "unanswered")
    return { kind: "unanswered", afterMs: outcome.reason === "timeout" ? responseTimeoutMs : 0 };
  if (outcome.reason === "unsupported") return { kind: "too-old" };
  if (outcome.reason === "unknown-host") return { kind: "unknown-host" };
  if (outcome.reason === "not-entitled") return { kind: "not-entitled", who: host };
  return { kind: "not-reached", heardBy: [] };
}

function describeCommand(command: RemoteCommand): string {
  switch (command.kind) {
    case "cordon":
      return "take no new guests (cordon)";
    case "uncordon":
      return "end its cordon (uncordon)";
    case "drain":
      return "give its guests up (drain)";
    case "undrain":
      return "take guests again (undrain)";
    case "retry":
      return `try ${command.guest} again (retry)`;
    case "reboot":
      return `${command.force ? "reset" : "reboot"} ${command.guest}`;
    case "release":
      return `release ${command.guest}${command.to === undefined ? "" : ` for ${command.to}`}`;
  }
}

function describeOutcome(outcome: RemoteOutcome): { readonly text: string; readonly level: "info" | "warning" } {
  switch (outcome.kind) {
    case "taken":
      return { text: "accepted", level: "info" };
    case "refused":
      return { text: outcome.reason, level: "warning" };
    case "unknown-host":
      return { text: "no such member", level: "warning" };
    case "not-entitled":
      return { text: `${outcome.who} cannot send or receive remote commands`, level: "warning" };
    case "not-reached":
      return { text: "it is unreachable", level: "warning" };
    case "too-old":
      return { text: "its release does not support remote commands", level: "warning" };
    case "not-recorded":
      return { text: `not sent: ${outcome.reason}`, level: "warning" };
    case "unanswered":
      return { text: "no reply", level: "warning" };
  }
}
