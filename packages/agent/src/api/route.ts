import type { IncomingMessage, ServerResponse } from "node:http";
import { redactJson } from "@berth/model";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import type * as z from "zod";
import type { AgentMetrics } from "./agent-metrics.ts";
import { RefusedRequest } from "./api-failure.ts";
import { checkDeclaredSize, parseBody, readBody, send } from "./http-connection.ts";
import { withKnownNames } from "./request-names.ts";
import type { BodyName, ResponseBodies } from "./response-bodies.ts";
import type { RunningAgent } from "./running-agent.ts";

/**
 * Permission levels; each includes the earlier ones. `public` is granted on `http_listen`, `observer` on the read-only
 * socket, `operator` on that of the help desk, and `admin` on the main socket.
 */
const permissions = ["public", "observer", "operator", "admin"] as const;
export type Permission = (typeof permissions)[number];

export interface RouteServices {
  readonly agent: RunningAgent;
  readonly log: AgentLog;
  readonly metrics: AgentMetrics;
}

export interface RouteContext extends RouteServices {
  /** What the listener grants to its clients. */
  readonly granted: Permission;
  /** The value of the path's placeholder. */
  readonly name: string;
  readonly query: URLSearchParams;
  readonly response: ServerResponse;
}

/** The name of a JSON body, or the media type of a text, which the handler sends itself. */
export type Body = BodyName | `text/${string}`;

/** A body that is already encoded. It is sent without redaction. */
export class JsonText<Value> {
  readonly text: string;
  declare private readonly value: Value;

  constructor(value: Value, encode: (value: Value) => string = JSON.stringify) {
    this.text = encode(value);
  }
}

// biome-ignore lint/suspicious/noConfusingVoidType: handlers that respond themselves return nothing
type Sent = void;
type Json<Name extends BodyName> = ResponseBodies[Name] | JsonText<ResponseBodies[Name]>;
type Result<Of extends Body, Line> = (Of extends BodyName ? Json<Of> : Sent) | (Line extends BodyName ? Sent : never);
export type Reply<Of extends Body, Line = never> = NoInfer<Result<Of, Line> | Promise<Result<Of, Line>>>;

export interface Route<Input = unknown, Of extends Body = Body, Line extends BodyName = BodyName> {
  readonly method: "GET" | "POST";
  /** A segment in capitals is a placeholder. */
  readonly path: string;
  readonly permission: Permission;
  /** The description in the API reference. Routes without a summary are not listed there. */
  readonly summary?: string;
  /** Validates the body of a POST or the query of a GET. */
  readonly schema?: z.ZodType<Input>;
  /** The body by HTTP status. Every other status has a `Failure`. */
  readonly responses: Readonly<Record<number, Of>>;
  /** Set if the handler may instead stream these as NDJSON. */
  readonly stream?: Line;
  /** HTTP status for input that does not match the schema. @default 400 */
  readonly invalidStatus?: number;
  /**
   * Disables Unicode matching of names. Set for names that come from libvirt, which treats each Unicode form as a
   * different domain. @default false
   */
  readonly exactNames?: boolean;
  /** @returns the body, which is sent with `response.statusCode`; undefined if the handler has responded */
  handle(context: RouteContext, input: Input): Reply<Of, Line>;
}

export function route<Input, Of extends Body, Line extends BodyName = never>(
  definition: Route<Input, Of, Line>,
): Route {
  return definition as Route;
}

interface Match {
  readonly granted: Permission;
  readonly route: Route;
  readonly name: string;
}

/** Public routes accept any method, because health probes differ in the method they use. */
export function findRoute(
  routes: readonly Route[],
  method: string,
  path: readonly string[],
  granted: Permission,
): Match | undefined {
  for (const route of routes) {
    if (permissions.indexOf(route.permission) > permissions.indexOf(granted)) continue;
    if (route.method !== method && route.permission !== "public") continue;
    const pattern = route.path.split("/").filter((segment) => segment !== "");
    const placeholder = pattern.findIndex((segment) => /^[A-Z]+$/.test(segment));
    if (pattern.length === path.length && pattern.every((segment, at) => at === placeholder || segment === path[at]))
      return { route, granted, name: path[placeholder] ?? "" };
  }
  return undefined;
}

/** @throws RefusedRequest, AgentError */
export async function serveRoute(
  { route, name, granted }: Match,
  { request, response, query }: { request: IncomingMessage; response: ServerResponse; query: URLSearchParams },
  services: RouteServices,
): Promise<void> {
  checkDeclaredSize(request);
  const typed = route.method === "POST" ? parseBody(await readBody(request)) : Object.fromEntries(query);
  const input = route.exactNames ? typed : withKnownNames(typed, () => services.agent.snapshot());
  const parsed = route.schema?.safeParse(input);
  const issue = parsed?.error?.issues[0];
  if (issue !== undefined) {
    const problem = `${issue.path.join(".") || "the request"}: ${issue.message}`;
    const isUnknown = issue.code === "unrecognized_keys" || "discriminator" in issue;
    const status = route.invalidStatus ?? 400;
    throw new RefusedRequest(status, "OPERATION_INVALID", problem, isUnknown ? { condition: "FIELD_UNKNOWN" } : {});
  }
  const reply = await route.handle({ ...services, granted, name, query, response }, parsed?.data);
  if (reply === undefined) return;
  const text = reply instanceof JsonText ? reply.text : redactJson(JSON.stringify(reply));
  send(response, response.statusCode, `${text}\n`);
}
