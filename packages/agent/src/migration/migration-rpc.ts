import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { Requests } from "@berth/p2p/requests";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { z } from "zod";
import { type Call, type CallRequest, type CallResponse, moveCalls } from "./calls.ts";

/** A handler's error is rethrown on the calling host. */
export type CallHandlers = {
  readonly [Name in Call]: (
    from: HostId,
    request: CallRequest<Name>,
  ) => CallResponse<Name> | Promise<CallResponse<Name>>;
};

/** `prepare` starts a process, and the guest is paused during `finish`. Unlisted calls are served from memory. */
const timeoutsMs: Partial<Record<Call, number>> = {
  plan: 50_000,
  examine: 20_000,
  prepare: 120_000,
  probePorts: 15_000,
  finish: 15_000,
  forgetCheckpoints: 30_000,
  defineCheckpoint: 30_000,
};
const defaultTimeoutMs = 5_000;
/**
 * Calls that fail as soon as the peer goes down. Before the transfer nothing is lost by that, and after it a failover
 * to this host would wait for them. Calls during the transfer may still succeed after a reconnection, which saves the
 * migration.
 */
const endsWithPeer: ReadonlySet<Call> = new Set(["examine", "prepare", "forgetCheckpoints", "defineCheckpoint"]);

type Channel = Pick<NoticeChannel, "sendNotice"> & Pick<PeerNetwork, "onPeerDown"> & { readonly self: HostId };

/** No call is retried: if one is lost, the migration fails and the guest keeps running. */
export class MigrationRpc {
  readonly #channel: Channel;
  readonly #handlers: CallHandlers;
  readonly #requests: Requests<Extract<AgentNotice, { kind: "move-answer" }>>;

  constructor(channel: Channel, handlers: CallHandlers) {
    this.#channel = channel;
    this.#handlers = handlers;
    this.#requests = new Requests(channel);
  }

  /**
   * Sends a call to `host`, which may be this host. @throws AgentError NOT_FOUND if its release lacks live migration,
   * AGENT_UNREACHABLE, OPERATION_INVALID; the signal's reason
   */
  async ask<Name extends Call>(
    host: HostId,
    call: Name,
    body: CallRequest<Name>,
    signal?: AbortSignal,
  ): Promise<CallResponse<Name>> {
    signal?.throwIfAborted();
    const response = await (host === this.#channel.self
      ? this.#dispatch(host, call, body)
      : this.#send(host, call, body, signal));
    return checked(moveCalls[call][1], response) as CallResponse<Name>;
  }

  take(from: HostId, notice: AgentNotice): void {
    if (notice.kind === "move-answer") this.#requests.receive(from, notice);
    if (notice.kind !== "move-call") return;
    const reply = { kind: "move-answer", id: notice.id } as const;
    this.#dispatch(from, notice.call, notice.body).then(
      (body) => this.#channel.sendNotice(from, { ...reply, body }),
      (error) => this.#channel.sendNotice(from, { ...reply, body: null, refusal: reasonOf(error).slice(0, 1_000) }),
    );
  }

  async #dispatch(from: HostId, call: string, body: unknown): Promise<unknown> {
    if (!Object.hasOwn(moveCalls, call)) throw new AgentError("NOT_FOUND", `its release does not support "${call}"`);
    return this.#handlers[call as Call](from, checked(moveCalls[call as Call][0], body) as never);
  }

  async #send(host: HostId, call: Call, body: unknown, signal: AbortSignal | undefined): Promise<unknown> {
    const endOnPeerDown = endsWithPeer.has(call) ? this.#channel : undefined;
    const options = { timeoutMs: timeoutsMs[call] ?? defaultTimeoutMs, signal, endOnPeerDown };
    const outcome = await this.#requests.send(host, (id) => ({ kind: "move-call", id, call, body }), options);
    if (outcome.kind === "unanswered")
      throw signal?.reason ?? new AgentError("AGENT_UNREACHABLE", `${host} is not responding`);
    if (outcome.kind === "dropped") {
      const { reason } = outcome;
      if (reason === "unsupported")
        throw new AgentError("NOT_FOUND", `the release on ${host} does not support live migration`);
      const code = reason === "not-entitled" ? "NOT_AUTHORISED" : "AGENT_UNREACHABLE";
      throw new AgentError(code, `the request to ${host} failed (${reason})`);
    }
    const { refusal, body: response } = outcome.response;
    if (refusal !== undefined) throw new AgentError("OPERATION_INVALID", `${host} refused: ${refusal}`);
    return response;
  }
}

function checked(schema: z.ZodType, value: unknown): unknown {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw new AgentError("OPERATION_INVALID", `${issue?.path.join(".") || "the message"}: ${issue?.message}`);
}
