/**
 * Only the owner of a claim can release it, so a command is sent to the owner's agent over the members' authenticated
 * stream, and executed as if it had been entered there. A command that was sent is never retried: if no response arrives in
 * time it may have been accepted, and the sender is told so. Both hosts audit the operator and the origin before
 * anything happens.
 */
import type { HostId } from "@berth/claims";
import type { AuditEntry } from "@berth/fleet/membership/audit-trail";
import type { NoticeChannel, RemoteCommand } from "@berth/p2p/agent-notice";
import type { FleetMember } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import type { RequestOutcome } from "@berth/p2p/requests";
import { reasonOf } from "@berth/runtime/agent-error";
import { z } from "zod";
import { Rpc } from "../core/rpc.ts";
import type { NoticeHandlers, NoticeOf } from "../core/service.ts";

export type RemoteOutcome =
  /** The other host accepted the command and is executing it. */
  | { readonly kind: "taken" }
  | { readonly kind: "refused"; readonly reason: string }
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
  readonly channel: NoticeChannel;
  readonly self: HostId;
  readonly members: () => readonly FleetMember[];
  readonly peers: () => readonly MemberStatus[];
  /** Executes another host's command, or returns a one-sentence reason for refusing it. */
  readonly execute: (
    command: RemoteCommand,
    from: HostId,
    operator: string,
  ) => Promise<string | undefined> | string | undefined;
  readonly record: (entry: Pick<AuditEntry, "operator" | "act" | "reason">) => Promise<void>;
  /** `host` is the other host. */
  readonly log: (text: string, host: HostId, level: "info" | "warning") => void;
  /** Monotonic time in milliseconds. */
  readonly nowMs: () => number;
  readonly responseTimeoutMs?: number;
}

/** An agent that takes longer is frozen or partitioned. Must be shorter than the 5 s timeout of the local API. */
export const responseTimeoutMs = 3_000;
const maxPending = 64;
/** Per sending host. Admits a script that releases guests one by one, but keeps a flood out of the audit trail. */
const burst = 20;
const perSecond = 2;

/** The peer network has already validated the notices, and checked the sender's role. */
const calls = {
  execute: [z.custom<{ command: RemoteCommand; operator: string }>(), z.custom<RemoteOutcome>()],
} as const;

export class RemoteCommands {
  readonly handlers: NoticeHandlers;
  readonly #deps: RemoteCommandDependencies;
  readonly #rpc: Rpc<typeof calls, "order", "order-answer">;
  readonly #tokenBuckets = new Map<HostId, { left: number; readMs: number }>();

  constructor(deps: RemoteCommandDependencies) {
    this.#deps = deps;
    const { self, channel, responseTimeoutMs: timeoutMs = responseTimeoutMs } = deps;
    this.#rpc = new Rpc(self, channel, {
      calls,
      notices: ["order", "order-answer"],
      options: () => ({ timeoutMs }),
      codec: { encode: (body) => body, decode: (body) => ({ call: "execute", body }) },
      encodeResponse: (outcome) => (outcome.kind === "refused" ? { refusal: outcome.reason } : {}),
      decodeOutcome: (outcome, host) => decodeOutcome(outcome, host, timeoutMs),
    });
    this.#rpc.register({ execute: (from, { command, operator }) => this.#handleCommand(from, command, operator) });
    this.handlers = this.#rpc.handlers;
  }

  /** Never rejects. */
  async send(host: HostId, command: RemoteCommand, operator: string): Promise<RemoteOutcome> {
    const outcome = this.#obstacle(host) ?? (await this.#send(host, command, operator));
    const { text, level } = describeOutcome(outcome);
    this.#deps.log(`${operator} asked ${host} to ${describeCommand(command)}: ${text}`, host, level);
    return outcome;
  }

  stop(): void {
    this.#rpc.stop();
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
    const { record, self } = this.#deps;
    if (this.#rpc.pending >= maxPending)
      return { kind: "not-recorded", reason: "too many remote commands are waiting for a reply" };
    try {
      await record({ operator, act: `ask ${host} to ${describeCommand(command)}`, reason: `requested on ${self}` });
    } catch (error) {
      return { kind: "not-recorded", reason: reasonOf(error) };
    }
    return this.#rpc.call(host, "execute", { command, operator });
  }

  async #handleCommand(from: HostId, command: RemoteCommand, operator: string): Promise<RemoteOutcome> {
    // Rate-limited commands are not logged, because a line for each would flood the log.
    if (this.#isRateLimited(from)) return { kind: "refused", reason: "too many remote commands from that host" };
    const why = await this.#auditAndExecute(from, command, operator);
    const summary = `${operator} on ${from} asked this host to ${describeCommand(command)}`;
    this.#deps.log(`${summary}: ${why ?? "accepted"}`, from, why === undefined ? "info" : "warning");
    return why === undefined ? { kind: "taken" } : { kind: "refused", reason: why };
  }

  async #auditAndExecute(from: HostId, command: RemoteCommand, operator: string): Promise<string | undefined> {
    const { record, execute, peers } = this.#deps;
    try {
      await record({ operator, act: describeCommand(command), reason: `requested on ${from}` });
    } catch (error) {
      return `it cannot write the audit trail: ${reasonOf(error)}`.slice(0, 1_000);
    }
    // The sender may have been removed from the fleet while the audit entry was being written.
    if (!peers().some(({ member }) => member.hostId === from && member.role !== "observer"))
      return `${from} is not a member`;
    return execute(command, from, operator);
  }

  #isRateLimited(from: HostId): boolean {
    const now = this.#deps.nowMs();
    const { left, readMs } = this.#tokenBuckets.get(from) ?? { left: burst, readMs: now };
    const filled = Math.min(burst, left + (Math.max(0, now - readMs) * perSecond) / 1_000);
    this.#tokenBuckets.set(from, { left: Math.max(0, filled - 1), readMs: now });
    return filled < 1;
  }
}

function decodeOutcome(
  outcome: RequestOutcome<NoticeOf<"order-answer">>,
  host: HostId,
  timeoutMs: number,
): RemoteOutcome {
  if (outcome.kind === "unanswered")
    return { kind: "unanswered", afterMs: outcome.reason === "timeout" ? timeoutMs : 0 };
  if (outcome.kind === "response") {
    const { refusal } = outcome.response;
    return refusal === undefined ? { kind: "taken" } : { kind: "refused", reason: refusal };
  }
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
