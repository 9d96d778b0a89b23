import { type IncomingMessage, type Server, type ServerResponse, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { RefusedRequest } from "./api-failure.ts";

/** Limits for every route on every listener. They are checked before the route's schema. */
export const requestLimits = {
  /** Large enough for a member list of 1,024 hosts with their addresses. */
  bodyBytes: 1_048_576,
  /** Includes the path and the query. */
  headerBytes: 16_384,
  /**
   * Twice the number of guests in the largest fleet. Validation reports every invalid item, which for longer lists can
   * take longer than a lease.
   */
  listItems: 20_000,
  fields: 64,
  depth: 16,
} as const;

/**
 * How long an idle client may occupy a connection slot. The time also runs while the agent or its client stalls, so the
 * sockets, which only trusted users can open, allow the longest stall that an agent survives.
 */
const timeouts = {
  port: { headersMs: 5_000, requestMs: 10_000 },
  socket: { headersMs: 60_000, requestMs: 70_000 },
} as const;
const keepAliveMs = 5_000;
/** Ample for operators, scripts, scrapers and the hooks of starting guests, none of which keeps a connection open. */
const connectionsMax = 128;

export type ListenerKind = keyof typeof timeouts;

export function limitServer(server: Server, kind: ListenerKind): void {
  const { headersMs, requestMs } = timeouts[kind];
  server.headersTimeout = headersMs;
  server.requestTimeout = requestMs;
  server.keepAliveTimeout = keepAliveMs;
  server.maxConnections = connectionsMax;
  server.maxHeadersCount = 64;
  server.on("clientError", (error, socket) => refuseConnection(error, socket, kind));
}

/** Responds to a malformed or timed-out request with a JSON error. Node's default responses have no body. */
function refuseConnection({ code }: NodeJS.ErrnoException, socket: Duplex, kind: ListenerKind): void {
  const { headersMs, requestMs } = timeouts[kind];
  const [status, message] =
    code === "HPE_HEADER_OVERFLOW"
      ? [431, `the path, query and headers exceed the limit of ${requestLimits.headerBytes} bytes; shorten them`]
      : code === "ERR_HTTP_REQUEST_TIMEOUT"
        ? [
            408,
            `the request was not complete within ${requestMs / 1000} s, or its headers within ${headersMs / 1000} s`,
          ]
        : [400, "the request is not valid HTTP"];
  const body = `${JSON.stringify({ error: { code: "OPERATION_INVALID", message } })}\n`;
  const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nconnection: close\r\ncontent-type: application/json`;
  // If bytes were already written, the error could land in the middle of another response.
  if (socket.writable && (socket as Socket).bytesWritten === 0)
    socket.write(`${head}\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
  socket.destroy();
}

export const serverOptions = { maxHeaderSize: requestLimits.headerBytes, connectionsCheckingInterval: 1_000 } as const;

/** @throws RefusedRequest 413 */
export function checkDeclaredSize(request: IncomingMessage): void {
  const declared = Number(request.headers["content-length"] ?? 0);
  if (declared > requestLimits.bodyBytes) throw tooLarge(`of ${declared} bytes `);
}

/** @throws RefusedRequest 413 */
export async function readBody(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > requestLimits.bodyBytes) throw tooLarge();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}

function tooLarge(size = ""): RefusedRequest {
  const message = `the request body ${size}exceeds ${requestLimits.bodyBytes} bytes; send several smaller requests`;
  return new RefusedRequest(413, "OPERATION_INVALID", message);
}

function invalid(message: string): RefusedRequest {
  return new RefusedRequest(400, "OPERATION_INVALID", message);
}

/** Parses a JSON body. An empty body counts as an empty object. @throws RefusedRequest 400 */
export function parseBody(text: string): unknown {
  if (text.trim() === "") return {};
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    throw invalid("the body is not JSON");
  }
  checkShape(body);
  return body;
}

function checkShape(body: unknown): void {
  const { listItems, fields, depth } = requestLimits;
  let items = 0;
  const visit = (value: unknown, level: number) => {
    if (typeof value !== "object" || value === null) return;
    if (level > depth) throw invalid(`the body is nested deeper than ${depth} levels; see docs/api.md for its fields`);
    const members = Array.isArray(value) ? value : Object.values(value);
    if (Array.isArray(value)) items += members.length;
    else if (members.length > fields) throw tooManyFields("an object of the body", members.length);
    if (items > listItems)
      throw invalid(
        `the body's lists have more than ${listItems} items (at least ${items}); send several smaller requests`,
      );
    for (const member of members) visit(member, level + 1);
  };
  visit(body, 1);
}

function tooManyFields(what: string, count: number): RefusedRequest {
  return invalid(
    `${what} has ${count} fields, and the limit is ${requestLimits.fields}; send only those that the route takes`,
  );
}

/** @throws RefusedRequest 400 */
export function parseTarget(target: string): { readonly path: readonly string[]; readonly query: URLSearchParams } {
  const split = target.indexOf("?");
  const query = new URLSearchParams(split === -1 ? "" : target.slice(split + 1));
  if (query.size > requestLimits.fields) throw tooManyFields("the query", query.size);
  const parts = (split === -1 ? target : target.slice(0, split)).split("/").filter((part) => part !== "");
  try {
    return { path: parts.map(decodeURIComponent), query };
  } catch {
    throw invalid("the path is malformed");
  }
}

export function send(response: ServerResponse, status: number, text: string, type = "application/json"): void {
  if (response.headersSent || response.destroyed) return;
  response.writeHead(status, {
    "content-type": `${type}; charset=utf-8`,
    "content-length": Buffer.byteLength(text),
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    // Close the connection so that the rest of an oversized body need not be read.
    ...(status === 413 ? { connection: "close" } : {}),
  });
  response.end(text);
}

export function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
