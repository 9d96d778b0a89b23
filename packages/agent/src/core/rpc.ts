/** Calls between agents, sent as notices. No call is retried, so one without a response may have been executed. */
import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import { type RequestOptions, type RequestOutcome, Requests } from "@berth/p2p/requests";
import { AgentError } from "@berth/runtime/agent-error";
import type { z } from "zod";
import type { NoticeHandlers, NoticeOf } from "./service.ts";

/** The request and response schemas of each call, by name. */
type Schemas = Readonly<Record<string, readonly [request: z.ZodType, response: z.ZodType]>>;
type Kind = Extract<AgentNotice, { readonly id: string }>["kind"];
type Payload<Of extends Kind> = Omit<NoticeOf<Of>, "kind" | "id">;
type Awaitable<T> = T | Promise<T>;

export type RpcHandlers<Calls extends Schemas> = {
  readonly [Name in keyof Calls]: (
    from: HostId,
    request: z.infer<Calls[Name][0]>,
  ) => Awaitable<z.infer<Calls[Name][1]>>;
};

/** A family of calls. Each has its own notices and error codes, which older releases depend on. */
export interface RpcProtocol<Calls extends Schemas, Request extends Kind, Response extends Kind> {
  readonly calls: Calls;
  readonly notices: readonly [Request, Response];
  options(call: keyof Calls): Omit<RequestOptions, "signal">;
  /** Converts a request notice that has no `call` and `body` fields. */
  readonly codec?: {
    encode(body: z.infer<Calls[keyof Calls][0]>): Payload<Request>;
    decode(notice: NoticeOf<Request>): { readonly call: keyof Calls & string; readonly body: unknown };
  };
  encodeResponse(body: z.infer<Calls[keyof Calls][1]>): Payload<Response>;
  /** If absent, a handler's error is a bug, and ends the agent. */
  encodeError?(error: unknown): Payload<Response>;
  /** Returns the response's body, or throws the caller's error. */
  decodeOutcome(outcome: RequestOutcome<NoticeOf<Response>>, host: HostId): unknown;
  /** The error for a body that fails its schema. @default OPERATION_INVALID, naming the first invalid field */
  invalid?(part: "request" | "response", call: string, sender: HostId): AgentError;
  /** Wraps the validation and handling of each call, local ones included. */
  intercept?(from: HostId, call: string, serve: () => Promise<unknown>): Promise<unknown>;
}

export class Rpc<Calls extends Schemas, Request extends Kind, Response extends Kind> {
  readonly handlers: NoticeHandlers;
  readonly #self: HostId;
  readonly #channel: Pick<NoticeChannel, "sendNotice">;
  readonly #protocol: RpcProtocol<Calls, Request, Response>;
  readonly #requests: Requests<{ readonly id: string }>;
  readonly #callHandlers: Partial<RpcHandlers<Calls>> = Object.create(null);

  constructor(
    self: HostId,
    channel: Pick<NoticeChannel, "sendNotice">,
    protocol: RpcProtocol<Calls, Request, Response>,
  ) {
    const [request, response] = protocol.notices;
    this.#self = self;
    this.#channel = channel;
    this.#protocol = protocol;
    this.#requests = new Requests(channel);
    this.handlers = {
      [request]: (from: HostId, notice: never) => void this.#respond(from, notice),
      [response]: (from: HostId, notice: never) => this.#requests.receive(from, notice),
    };
  }

  get pending(): number {
    return this.#requests.pending;
  }

  /** Services register their calls when they are constructed, before any notice arrives. */
  register(handlers: Partial<RpcHandlers<Calls>>): void {
    Object.assign(this.#callHandlers, handlers);
  }

  /** `host` may be this host. @throws the protocol's errors; the signal's reason */
  async call<Name extends keyof Calls & string>(
    host: HostId,
    call: Name,
    body: z.infer<Calls[Name][0]>,
    signal?: AbortSignal,
  ): Promise<z.infer<Calls[Name][1]>> {
    signal?.throwIfAborted();
    const response = await (host === this.#self ? this.#serve(host, call, body) : this.#send(host, call, body, signal));
    return this.#parse("response", call, host, response);
  }

  stop(): void {
    this.#requests.abortAll();
  }

  async #send(host: HostId, call: string, body: unknown, signal: AbortSignal | undefined): Promise<unknown> {
    const { notices, codec, options, decodeOutcome } = this.#protocol;
    const payload = codec?.encode(body as never) ?? { call, body };
    const notice = (id: string) => ({ kind: notices[0], id, ...payload }) as AgentNotice;
    const outcome = await this.#requests.send(host, notice, { ...options(call), signal });
    if (outcome.kind === "unanswered") signal?.throwIfAborted();
    return decodeOutcome(outcome as RequestOutcome<NoticeOf<Response>>, host);
  }

  async #respond(from: HostId, notice: { id: string; call: string; body: unknown }): Promise<void> {
    const { notices, codec, encodeResponse, encodeError } = this.#protocol;
    const { call, body } = codec?.decode(notice as never) ?? notice;
    const payload = await this.#serve(from, call, body).then((result) => encodeResponse(result as never), encodeError);
    this.#channel.sendNotice(from, { kind: notices[1], id: notice.id, ...payload } as AgentNotice);
  }

  #serve(from: HostId, call: string, body: unknown): Promise<unknown> {
    const serve = async () => {
      const handler = this.#callHandlers[call];
      if (handler === undefined)
        throw new AgentError("NOT_FOUND", `its release does not support "${call}"`, { condition: "CALL_UNKNOWN" });
      return handler(from, this.#parse("request", call, from, body));
    };
    return this.#protocol.intercept?.(from, call, serve) ?? serve();
  }

  #parse<Body>(part: "request" | "response", call: keyof Calls & string, sender: HostId, body: unknown): Body {
    const { calls, invalid } = this.#protocol;
    const [request, response] = calls[call] as Schemas[string];
    const result = (part === "request" ? request : response).safeParse(body);
    if (result.success) return result.data as Body;
    const [issue] = result.error.issues;
    const message = `${issue?.path.join(".") || "the message"}: ${issue?.message}`;
    throw invalid?.(part, call, sender) ?? new AgentError("OPERATION_INVALID", message);
  }
}
