/** `fetch` is not used, because it rejects credentials in a URL, and repeats the URL in its errors. */
import type { IncomingMessage } from "node:http";
import { unescape as decoded } from "node:querystring";
import { parseEnv } from "node:util";
import { redact, redactValues } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { readOrUndefined } from "@berth/runtime/state/read-text";

export interface Payload {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export class DeliveryError extends AgentError {
  /** The receiver works, but objects to this message. */
  readonly isRefusal: boolean;
  readonly retryAfterMs: number;

  constructor(message: string, { isRefusal = false, retryAfterMs = 0 } = {}) {
    super("OPERATION_FAILED", message);
    this.isRefusal = isRefusal;
    this.retryAfterMs = retryAfterMs;
  }
}

const redirectsMax = 5;
const reasonMax = 200;
const retryAfterMaxMs = 3_600_000;
/** A firewall for web applications objects to a message's content with 403. */
const refusals = [400, 403, 413, 422];

/** Sends a POST, or without a payload a GET. @throws DeliveryError, which names no secret */
export async function deliver(first: URL, timeoutMs: number, payload?: Payload): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs);
  // The other redirects turn a POST into a GET, which a login page answers with success.
  const followed = payload === undefined ? [301, 302, 303, 307, 308] : [307, 308];
  for (let url = first, redirects = 0; ; redirects += 1) {
    const response = await exchange(url, signal, payload).catch(({ message, code }: NodeJS.ErrnoException) => {
      const late = `the server did not respond within ${timeoutMs / 1_000} s`;
      throw new DeliveryError(signal.aborted ? late : redact(message || String(code)));
    });
    const { statusCode: status = 0, headers } = response;
    const reason = status >= 400 ? await reasonIn(response, first) : "";
    response.destroy();
    if (status >= 200 && status < 300) return;
    const summary = `the server responded with status ${status}`;
    const next = status < 400 && headers.location !== undefined ? URL.parse(headers.location, url.href) : null;
    if (next === null)
      throw new DeliveryError(reason === "" ? summary : `${summary}: ${reason}`, {
        isRefusal: refusals.includes(status),
        retryAfterMs: retryAfterMs(headers["retry-after"]),
      });
    const isSameHost = next.hostname === url.hostname && [url.protocol, "https:"].includes(next.protocol);
    if (!isSameHost || !followed.includes(status) || redirects === redirectsMax)
      throw new DeliveryError(`${summary}, a redirect to ${next.origin} that is not followed; configure the final URL`);
    url = Object.assign(next, { username: url.username, password: url.password });
  }
}

async function exchange(url: URL, signal: AbortSignal, payload: Payload | undefined): Promise<IncomingMessage> {
  const isSecure = url.protocol === "https:";
  const { Agent, request } = await (isSecure ? import("node:https") : import("node:http"));
  const tls = isSecure && (await import("node:tls"));
  const ca = tls && [...new Set([...tls.getCACertificates("default"), ...tls.getCACertificates("system")])];
  const agent = new Agent({ proxyEnv: proxySettings(url), ...(ca && { ca }) });
  const [method, headers] = [payload ? "POST" : "GET", { "user-agent": "berth", ...payload?.headers }];
  return new Promise((resolve, reject) => {
    // A request ignores its signal while it waits for a proxy's tunnel.
    signal.addEventListener("abort", () => reject(signal.reason));
    request(url, { method, headers, signal, agent, timeout: 60_000 }, resolve).on("error", reject).end(payload?.body);
  });
}

/** Logins get the variables of /etc/environment, but services do not. */
function proxySettings({ hostname }: URL): Record<string, string> {
  if (/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)) return {};
  const sources = [process.env, parseEnv(readOrUndefined("/etc/environment") ?? "")];
  const read = (name: string) => sources.flatMap((each) => each[name] ?? each[name.toUpperCase()] ?? [])[0] ?? "";
  const proxy = (name: string) => read(name).replace(/^(?!$|\w+:\/\/)/, "http://");
  // For curl, but not for Node, a domain in this list includes its subdomains.
  const exempt = read("no_proxy").replace(/(?<=^|[,\s])\.?([a-z][^,\s]*)/gi, "$1,.$1");
  return { http_proxy: proxy("http_proxy"), https_proxy: proxy("https_proxy"), no_proxy: exempt };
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
