import { randomBytes } from "node:crypto";
import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { z } from "zod";
import { type Answer, type Call, moveCalls, type Question } from "./move-calls.ts";

/** Who answers each call. What one throws, the asking host throws. */
export type Answerers = {
  readonly [Name in Call]: (from: HostId, question: Question<Name>) => Answer<Name> | Promise<Answer<Name>>;
};

/** How long an answer may take: `prepare` starts a process, and during `finish` the guest stands still. Others come from memory. */
const patienceMs: Partial<Record<Call, number>> = { plan: 50_000, examine: 20_000, prepare: 120_000, finish: 15_000 };
const promptMs = 5_000;

type Reply = Extract<AgentNotice, { kind: "move-answer" }>;

/** Names a call or a move. */
export function newId(): string {
  return randomBytes(16).toString("hex");
}

/** Calls between agents, as notices. None is repeated: a move whose call is lost fails, and the guest runs on. */
export class MoveExchange {
  readonly #channel: Pick<NoticeChannel, "sendNotice"> & { readonly self: HostId };
  readonly #answerers: Answerers;
  readonly #waiting = new Map<string, (reply: Reply) => void>();

  constructor(channel: Pick<NoticeChannel, "sendNotice"> & { readonly self: HostId }, answerers: Answerers) {
    this.#channel = channel;
    this.#answerers = answerers;
  }

  /** @throws AgentError NOT_FOUND where that host's release knows no moves, AGENT_UNREACHABLE, OPERATION_INVALID; the signal's reason */
  async ask<Name extends Call>(
    host: HostId,
    call: Name,
    body: Question<Name>,
    signal?: AbortSignal,
  ): Promise<Answer<Name>> {
    signal?.throwIfAborted();
    const answer = await (host === this.#channel.self
      ? this.#answer(host, call, body)
      : this.#send(host, call, body, signal));
    return checked(moveCalls[call][1], answer) as Answer<Name>;
  }

  take(from: HostId, notice: AgentNotice): void {
    if (notice.kind === "move-answer") this.#waiting.get(`${from} ${notice.id}`)?.(notice);
    if (notice.kind !== "move-call") return;
    const reply = { kind: "move-answer", id: notice.id } as const;
    this.#answer(from, notice.call, notice.body).then(
      (body) => this.#channel.sendNotice(from, { ...reply, body }),
      (error) => this.#channel.sendNotice(from, { ...reply, body: null, refusal: reasonOf(error).slice(0, 1_000) }),
    );
  }

  async #answer(from: HostId, call: string, body: unknown): Promise<unknown> {
    if (!Object.hasOwn(moveCalls, call)) throw new AgentError("NOT_FOUND", `its release does not know "${call}"`);
    return this.#answerers[call as Call](from, checked(moveCalls[call as Call][0], body) as never);
  }

  async #send(host: HostId, call: Call, body: unknown, signal: AbortSignal | undefined): Promise<unknown> {
    const id = newId();
    const sent = this.#channel.sendNotice(host, { kind: "move-call", id, call, body });
    if (sent.kind === "dropped") {
      if (sent.reason === "unsupported") throw new AgentError("NOT_FOUND", `the release on ${host} has no live moves`);
      const code = sent.reason === "not-entitled" ? "NOT_AUTHORISED" : "AGENT_UNREACHABLE";
      throw new AgentError(code, `${host} cannot be asked (${sent.reason})`);
    }
    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    const giveUp = () => reject(signal?.reason ?? new AgentError("AGENT_UNREACHABLE", `${host} does not answer`));
    const timer = setTimeout(giveUp, patienceMs[call] ?? promptMs).unref();
    signal?.addEventListener("abort", giveUp);
    this.#waiting.set(`${host} ${id}`, resolve);
    try {
      const reply = await promise;
      if (reply.refusal !== undefined) throw new AgentError("OPERATION_INVALID", `${host} says: ${reply.refusal}`);
      return reply.body;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", giveUp);
      this.#waiting.delete(`${host} ${id}`);
    }
  }
}

function checked(schema: z.ZodType, value: unknown): unknown {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw new AgentError("OPERATION_INVALID", `${issue?.path.join(".") || "the message"}: ${issue?.message}`);
}
