/** Calls between agents, sent as notices. No call is retried, so one without a response may have been executed. */
import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { type RequestOutcome, Requests } from "@berth/p2p/requests";
import { AgentError } from "@berth/runtime/agent-error";
import type { CallOptions, CallTable, RequestOf, ResponseOf } from "./call-table.ts";
import { lastingPeerDowns } from "./lost-peers.ts";
import type { NoticeHandlers, NoticeOf } from "./service.ts";

export type RpcNetwork = Pick<NoticeChannel, "sendNotice"> & Pick<PeerNetwork, "self" | "onPeerDown" | "onPeerUp">;
type ResponseKind = "job-answer" | "console-answer";
type Awaitable<T> = T | Promise<T>;

export type RpcHandlers<Calls extends CallTable> = {
  readonly [Name in keyof Calls]: (from: HostId, request: RequestOf<Calls[Name]>) => Awaitable<ResponseOf<Calls[Name]>>;
};

/** What a service needs in order to send and serve its part of the calls. */
export type Caller<Calls extends CallTable> = Pick<Rpc<Calls>, "call" | "register">;

export interface RpcProtocol<Response extends ResponseKind> {
  readonly notices: readonly [request: "job-call" | "console-call", response: Response];
  encodeError(error: unknown): NoticeOf<Response>["failure"];
  /** Returns the response's body, or throws the caller's error. */
  decodeOutcome(outcome: RequestOutcome<NoticeOf<Response>>, host: HostId, options: CallOptions): unknown;
  /** The error for a body that fails its schema. @default OPERATION_INVALID, naming the first invalid field */
  invalid?(part: "request" | "response", call: string, sender: HostId): AgentError;
  /** Wraps the validation and handling of each call, local ones included. */
  intercept(from: HostId, call: string, serve: () => Promise<unknown>): Promise<unknown>;
}

export class Rpc<Calls extends CallTable, Response extends ResponseKind = "job-answer"> {
  handlers: NoticeHandlers;
  readonly #network: RpcNetwork;
  readonly #calls: Calls;
  readonly #protocol: RpcProtocol<Response>;
  readonly #requests: Requests<{ readonly id: string }>;
  readonly #requestsOutlastingStop: Requests<{ readonly id: string }>;
  readonly #callHandlers: Partial<RpcHandlers<Calls>> = Object.create(null);

  constructor(network: RpcNetwork, calls: Calls, protocol: RpcProtocol<Response>) {
    const [request, response] = protocol.notices;
    this.#network = network;
    this.#calls = calls;
    this.#protocol = protocol;
    this.#requests = new Requests(network);
    this.#requestsOutlastingStop = new Requests(network);
    this.handlers = {
      [request]: (from: HostId, notice: never) => void this.#respond(from, notice),
      [response]: (from: HostId, notice: never) => {
        this.#requests.receive(from, notice);
        this.#requestsOutlastingStop.receive(from, notice);
      },
    };
  }

  /** Services register their calls when they are constructed, before any notice arrives. */
  register(handlers: Partial<RpcHandlers<Calls>>): void {
    Object.assign(this.#callHandlers, handlers);
  }

  /** `host` may be this host. @throws the protocol's errors; the signal's reason */
  async call<Name extends keyof Calls & string>(
    host: HostId,
    call: Name,
    body: RequestOf<Calls[Name]>,
    signal?: AbortSignal,
  ): Promise<ResponseOf<Calls[Name]>> {
    signal?.throwIfAborted();
    const isLocal = host === this.#network.self;
    const response = await (isLocal ? this.serve(host, call, body) : this.#send(host, call, body, signal));
    return this.#parse("response", call, host, response);
  }

  serve(from: HostId, call: string, body: unknown): Promise<unknown> {
    return this.#protocol.intercept(from, call, async () => {
      const handler = this.#callHandlers[call];
      if (handler === undefined) throw unknownCall(call);
      return handler(from, this.#parse("request", call, from, body));
    });
  }

  stop(): void {
    this.#requests.abortAll();
  }

  async #send(host: HostId, call: string, body: unknown, signal: AbortSignal | undefined): Promise<unknown> {
    const { notices, decodeOutcome } = this.#protocol;
    const [, , options] = this.#calls[call] as CallTable[string];
    const { timeoutMs, endsIfPeer, outlastsStop } = options;
    const endOnPeerDown = endsIfPeer && (endsIfPeer === "lost" ? lastingPeerDowns(this.#network) : this.#network);
    const requests = outlastsStop ? this.#requestsOutlastingStop : this.#requests;
    const notice = (id: string) => ({ kind: notices[0], id, call, body }) as AgentNotice;
    const outcome = await requests.send(host, notice, { timeoutMs, endOnPeerDown, signal });
    if (outcome.kind === "unanswered") signal?.throwIfAborted();
    return decodeOutcome(outcome as RequestOutcome<NoticeOf<Response>>, host, options);
  }

  async #respond(from: HostId, { id, call, body }: NoticeOf<"job-call">): Promise<void> {
    const { notices, encodeError } = this.#protocol;
    const payload = await this.serve(from, call, body).then(
      (result) => ({ body: result }),
      (error: unknown) => ({ body: null, failure: encodeError(error) }),
    );
    this.#network.sendNotice(from, { kind: notices[1], id, ...payload } as AgentNotice);
  }

  #parse<Body>(part: "request" | "response", call: string, sender: HostId, body: unknown): Body {
    const [request, response] = this.#calls[call] as CallTable[string];
    const result = (part === "request" ? request : response).safeParse(body);
    if (result.success) return result.data as Body;
    const [issue] = result.error.issues;
    const message = `${issue?.path.join(".") || "the message"}: ${issue?.message}`;
    throw this.#protocol.invalid?.(part, call, sender) ?? new AgentError("OPERATION_INVALID", message);
  }
}

export function unknownCall(call: string): AgentError {
  return new AgentError("NOT_FOUND", `its release does not support "${call}"`, { condition: "CALL_UNKNOWN" });
}
