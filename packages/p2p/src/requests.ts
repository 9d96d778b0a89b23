import { randomBytes } from "node:crypto";
import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "./agent-notice.ts";
import type { PeerNetwork, SendOutcome } from "./peer-network.ts";

export type RequestOutcome<Response> =
  | { readonly kind: "response"; readonly response: Response }
  | Extract<SendOutcome, { readonly kind: "dropped" }>
  /** The request was sent, so the peer may have executed it. */
  | { readonly kind: "unanswered"; readonly reason: "timeout" | "aborted" | "peer-down" };

export interface RequestOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** If given, the request ends as soon as this network reports the peer down. */
  readonly endOnPeerDown?: Pick<PeerNetwork, "onPeerDown"> | undefined;
}

export function randomId(): string {
  return randomBytes(16).toString("hex");
}

/** Matches notices to the responses that carry the same id. A request is sent once and never retried. */
export class Requests<Response extends { readonly id: string }> {
  readonly #channel: Pick<NoticeChannel, "sendNotice">;
  readonly #pending = new Map<string, { readonly host: HostId; end(outcome: RequestOutcome<Response>): void }>();

  constructor(channel: Pick<NoticeChannel, "sendNotice">) {
    this.#channel = channel;
  }

  get pending(): number {
    return this.#pending.size;
  }

  async send(
    host: HostId,
    request: (id: string) => AgentNotice,
    { timeoutMs, signal, endOnPeerDown }: RequestOptions,
  ): Promise<RequestOutcome<Response>> {
    signal?.throwIfAborted();
    const id = randomId();
    const { promise, resolve: end } = Promise.withResolvers<RequestOutcome<Response>>();
    const timer = setTimeout(() => end({ kind: "unanswered", reason: "timeout" }), timeoutMs).unref();
    const onAbort = () => end({ kind: "unanswered", reason: "aborted" });
    signal?.addEventListener("abort", onAbort);
    const unsubscribe = endOnPeerDown?.onPeerDown((down) => {
      if (down.host === host) end({ kind: "unanswered", reason: "peer-down" });
    });
    this.#pending.set(id, { host, end });
    try {
      const sent = this.#channel.sendNotice(host, request(id));
      return sent.kind === "dropped" ? sent : await promise;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", onAbort);
      unsubscribe?.();
      this.#pending.delete(id);
    }
  }

  /** Ignores a response that is late or comes from a different host than the request went to. */
  receive(from: HostId, response: Response): void {
    const request = this.#pending.get(response.id);
    if (request?.host === from) request.end({ kind: "response", response });
  }

  abortAll(): void {
    for (const { end } of this.#pending.values()) end({ kind: "unanswered", reason: "aborted" });
  }
}
