/** `fetch` is not used, because it rejects credentials in a URL, and repeats the URL in its errors. */
import type { IncomingMessage } from "node:http";
import { unescape as decoded } from "node:querystring";
import { redact, redactValues } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type Route, routesTo } from "./http-routes.ts";

export interface Payload {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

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
/** The share of the timeout after which the second route is tried beside a silent first one. */
const firstRouteShare = 2 / 3;

/** One request of a delivery. */
interface Hop {
  readonly url: URL;
  readonly configured: URL;
  readonly mayRedirect: boolean;
  readonly payload: Payload | undefined;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Sends a POST, or without a payload a GET. @throws DeliveryError, which names no secret */
export async function deliver(configured: URL, timeoutMs: number, payload?: Payload): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs);
  for (let url: URL | undefined = configured, redirects = 0; url !== undefined; redirects += 1)
    url = await sendByAnyRoute({ url, configured, mayRedirect: redirects < redirectsMax, payload, timeoutMs, signal });
}

/** A proxy's refusal cannot be told from the receiver's, so a direct attempt follows all but a request to slow down. */
async function sendByAnyRoute(hop: Hop): Promise<URL | undefined> {
  const routes = routesTo(hop.url);
  const [first, second] = routes;
  if (second === undefined) return send(hop, first);
  const attempt = send(hop, first);
  const late = Promise.withResolvers<false>();
  using _timer = setTimeout(() => late.resolve(false), firstRouteShare * hop.timeoutMs);
  const isFinal = attempt.then(
    () => true,
    ({ status }: DeliveryError) => (first.proxy === undefined ? status !== 0 : status === 429),
  );
  if ((await Promise.race([isFinal, late.promise])) || hop.signal.aborted) return attempt;
  return Promise.any([attempt, send(hop, second)]).catch(({ errors }: { errors: DeliveryError[] }) => {
    const reasons = errors.map(
      ({ message }, at) => `${routes[at]?.proxy ? "through the proxy" : "directly"}: ${message}`,
    );
    throw new DeliveryError(reasons.join("; "), {
      isRefusal: errors.some(({ isRefusal }) => isRefusal),
      retryAfterMs: Math.max(...errors.map((error) => error.retryAfterMs)),
    });
  });
}

/** Returns the target of a redirect, or undefined once the message is delivered. */
async function send(hop: Hop, route: Route): Promise<URL | undefined> {
  const { url, configured, mayRedirect, payload, timeoutMs, signal } = hop;
  const response = await exchange(hop, route).catch(({ message, code }: NodeJS.ErrnoException) => {
    const late = `the server did not respond within ${timeoutMs / 1_000} s`;
    throw new DeliveryError(signal.aborted ? late : redact(message || String(code)));
  });
  const { statusCode: status = 0, headers } = response;
  const reason = status >= 400 ? await reasonIn(response, configured) : "";
  response.destroy();
  if (status >= 200 && status < 300) return undefined;
  const summary = `the server responded with status ${status}`;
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

async function exchange({ url, signal, payload }: Hop, { proxy }: Route): Promise<IncomingMessage> {
  const isSecure = url.protocol === "https:";
  const { Agent, request } = await (isSecure ? import("node:https") : import("node:http"));
  const tls = isSecure && (await import("node:tls"));
  const ca = tls && [...new Set([...tls.getCACertificates("default"), ...tls.getCACertificates("system")])];
  const agent = new Agent({ proxyEnv: { http_proxy: proxy, https_proxy: proxy }, ...(ca && { ca }) });
  const [method, headers] = [payload ? "POST" : "GET", { "user-agent": "berth", ...payload?.headers }];
  return new Promise((resolve, reject) => {
    // A request ignores its signal while it waits for a proxy's tunnel.
    signal.addEventListener("abort", () => reject(signal.reason));
    request(url, { method, headers, signal, agent, timeout: 60_000 }, resolve).on("error", reject).end(payload?.body);
  });
}

/** Servers repeat the request's path in their errors, and the path is usually the secret. */
async function reasonIn(response: IncomingMessage, url: URL): Promise<string> {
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
  const secrets = parts.flatMap((part) => (part.length > 3 && part !== "message" ? [part, decoded(part)] : []));
  return redact(redactValues(body, secrets))
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim()
    .slice(0, reasonMax);
}

function retryAfterMs(header = ""): number {
  const ms = /^[\d.]+$/.test(header) ? 1_000 * Number(header) : Date.parse(header) - Date.now();
  return ms > 0 ? Math.min(ms, retryAfterMaxMs) : 0;
}
