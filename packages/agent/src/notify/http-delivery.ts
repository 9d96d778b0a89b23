/** Delivers to a URL: follows redirects, tries the routes, and turns each failure into a message without secrets. */
import type { IncomingMessage } from "node:http";
import { unescape as decoded } from "node:querystring";
import { redact, redactValues } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { exchange, type HttpRequest, type Payload, proxyRefusal } from "./http-exchange.ts";
import { type Route, routesTo } from "./http-routes.ts";
import { ProxyError } from "./proxy.ts";

export class DeliveryError extends AgentError {
  /** The receiver works, but objects to this message. */
  readonly isRefusal: boolean;
  readonly retryAfterMs: number;
  /** The HTTP status, or 0 without a response. */
  readonly status: number;

  constructor(message: string, { isRefusal = false, retryAfterMs = 0, status = 0 } = {}) {
    super("OPERATION_FAILED", message);
    this.status = status;
    this.isRefusal = isRefusal;
    this.retryAfterMs = retryAfterMs;
  }
}

const redirectsMax = 5;
const reasonMax = 200;
const retryAfterMaxMs = 3_600_000;
/** A firewall for web applications objects to a message's content with 403. */
const refusals = [400, 403, 413, 422];
/** These parts of Gotify's and Discord's URLs are no secrets, and occur in their errors. */
const plainWords = ["message", "true"];
/** The share of the timeout after which the second route is tried beside a silent first one. */
const firstRouteShare = 2 / 3;

/** One request of a delivery. */
interface Hop extends HttpRequest {
  readonly configured: URL;
  readonly mayRedirect: boolean;
  readonly timeoutMs: number;
}

export interface Delivery {
  /** Why the message went directly to the receiver, although the host has a proxy for it. */
  readonly bypass?: string;
}

/** Sends a POST, or without a payload a GET. @throws DeliveryError, which names no secret */
export async function deliver(configured: URL, timeoutMs: number, payload?: Payload): Promise<Delivery> {
  const signal = AbortSignal.timeout(timeoutMs);
  let delivery: Delivery = {};
  for (let url: URL | undefined = configured, redirects = 0; url !== undefined; redirects += 1) {
    const hop: Hop = { url, configured, mayRedirect: redirects < redirectsMax, payload, timeoutMs, signal };
    url = await sendByAnyRoute(hop, (bypass) => {
      delivery = { bypass };
    });
  }
  return delivery;
}

/** A proxy's refusal can look like the receiver's, so a direct attempt follows all but a request to slow down. */
async function sendByAnyRoute(hop: Hop, onBypass: (reason: string) => void): Promise<URL | undefined> {
  const routes = routesTo(hop.url);
  const [first, second] = routes;
  if (second === undefined) return send(hop, first);
  const attempt = send(hop, first);
  const late = Promise.withResolvers<false>();
  using _timer = setTimeout(() => late.resolve(false), firstRouteShare * hop.timeoutMs);
  let failure: string | undefined;
  const isFinal = attempt.then(
    () => true,
    ({ status, message }: DeliveryError) => {
      failure = message;
      return first.proxy === undefined ? status !== 0 : status === 429;
    },
  );
  if ((await Promise.race([isFinal, late.promise])) || hop.signal.aborted) return attempt;
  const fallback = send(hop, second).then((next) => {
    if (first.proxy !== undefined) onBypass(failure ?? `${nameOf(first.proxy)} did not respond in time`);
    return next;
  });
  return Promise.any([attempt, fallback]).catch(({ errors }: { errors: DeliveryError[] }) => {
    const reasons = errors.map(({ message }, at) => (routes[at]?.proxy ? message : `directly: ${message}`));
    throw new DeliveryError(reasons.join("; "), {
      isRefusal: errors.some(({ isRefusal }) => isRefusal),
      retryAfterMs: Math.max(...errors.map((error) => error.retryAfterMs)),
    });
  });
}

/** Returns the target of a redirect, or undefined once the message is delivered. */
async function send(hop: Hop, route: Route): Promise<URL | undefined> {
  const { url, mayRedirect, payload } = hop;
  const response = await exchange(hop, route).catch((error: NodeJS.ErrnoException) => {
    throw new DeliveryError(failureSummary(error, hop, route));
  });
  const { statusCode: status = 0, headers } = response;
  const reason = status >= 400 ? await reasonIn(response, hop.configured, route) : "";
  response.destroy();
  if (status >= 200 && status < 300) return undefined;
  const summary = statusSummary(response, url, route);
  const next = status < 400 && headers.location !== undefined ? URL.parse(headers.location, url.href) : null;
  if (next === null)
    throw new DeliveryError(reason === "" ? summary : `${summary}: ${reason}`, {
      isRefusal: refusals.includes(status),
      retryAfterMs: retryAfterMs(headers["retry-after"]),
      status,
    });
  // The other redirects turn a POST into a GET, which a login page answers with success.
  const followed = payload === undefined ? [301, 302, 303, 307, 308] : [307, 308];
  const isSameHost = next.hostname === url.hostname && [url.protocol, "https:"].includes(next.protocol);
  if (!isSameHost || !followed.includes(status) || !mayRedirect)
    throw new DeliveryError(`${summary}, a redirect to ${next.origin} that is not followed; configure the final URL`, {
      status,
    });
  return Object.assign(next, { username: url.username, password: url.password });
}

/** An HTTP proxy sees and answers plain requests itself, and only some of its responses show who wrote them. */
function statusSummary({ statusCode: status = 0, headers }: IncomingMessage, url: URL, { proxy }: Route): string {
  if (proxy === undefined) return `the server responded with status ${status}`;
  const isForwarded = url.protocol === "http:" && "url" in proxy && proxy.url.protocol.startsWith("http");
  if (!isForwarded) return `the server responded through ${nameOf(proxy)} with status ${status}`;
  const isOwn = status === 407 || "x-squid-error" in headers || /;\s*error=/.test(String(headers["proxy-status"]));
  return `${nameOf(proxy)}${isOwn ? ` ${proxyRefusal(status)}` : `, or the server behind it, responded with status ${status}`}`;
}

function failureSummary(error: NodeJS.ErrnoException, { signal, timeoutMs }: Hop, { proxy }: Route): string {
  const late = `did not respond within ${timeoutMs / 1_000} s`;
  const reason = redact(error.message || String(error.code));
  if (proxy === undefined) return signal.aborted ? `the server ${late}` : reason;
  if (signal.aborted) return `${nameOf(proxy)}, or the server behind it, ${late}`;
  return error instanceof ProxyError ? `${nameOf(proxy)} ${reason}` : `through ${nameOf(proxy)}: ${reason}`;
}

function nameOf({ variable }: NonNullable<Route["proxy"]>): string {
  return `the proxy in ${variable}`;
}

/** Servers repeat the request's path in their errors, and the path is usually the secret. */
async function reasonIn(response: IncomingMessage, url: URL, { proxy }: Route): Promise<string> {
  let body = "";
  try {
    for await (const chunk of response.setEncoding("utf8")) {
      body += chunk;
      if (body.length > 16_384) break;
    }
  } catch {
    return "";
  }
  if (response.headers["content-type"]?.includes("html")) body = /<title>([^<]*)/i.exec(body)?.[1] ?? "";
  const parts = [url.username, url.password, ...url.pathname.split("/"), ...url.search.split(/[?&](?:[^=&]*=)?/)];
  const secrets = parts.flatMap((part) => (part.length > 3 && !plainWords.includes(part) ? [part, decoded(part)] : []));
  if (proxy !== undefined && "url" in proxy) secrets.push(proxy.url.password, decoded(proxy.url.password));
  return redact(redactValues(body, secrets))
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim()
    .slice(0, reasonMax);
}

function retryAfterMs(header = ""): number {
  const ms = /^[\d.]+$/.test(header) ? 1_000 * Number(header) : Date.parse(header) - Date.now();
  return ms > 0 ? Math.min(ms, retryAfterMaxMs) : 0;
}
