/** Sends one request by one route. `fetch` rejects credentials in a URL, and repeats the URL in its errors. */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { reasonOf } from "@berth/model/reason-of";
import type { Route } from "./http-routes.ts";
import { hostOf, ProxyError } from "./proxy.ts";
import { socksTunnel } from "./socks-tunnel.ts";

export interface Payload {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface HttpRequest {
  readonly url: URL;
  /** Without one, the request is a GET. */
  readonly payload: Payload | undefined;
  readonly signal: AbortSignal;
}

/** @throws ProxyError, or the error of the connection to the server */
export async function exchange({ url, signal, payload }: HttpRequest, { proxy }: Route): Promise<IncomingMessage> {
  if (proxy !== undefined && "problem" in proxy) throw new ProxyError(`cannot be used, because ${proxy.problem}`);
  const isSecure = url.protocol === "https:";
  const { Agent, request } = await (isSecure ? import("node:https") : import("node:http"));
  const tls = isSecure && (await import("node:tls"));
  const trust = tls && { ca: [...new Set([...tls.getCACertificates("default"), ...tls.getCACertificates("system")])] };
  const tunnel = proxy?.url.protocol.startsWith("socks") ? await socksTunnel(proxy.url, url, signal) : undefined;
  const httpProxy = tunnel === undefined ? proxy?.url.href : undefined;
  const agent = new Agent({ proxyEnv: { http_proxy: httpProxy, https_proxy: httpProxy }, ...trust });
  if (tunnel !== undefined) {
    const host = hostOf(url);
    const name = { host, ...(isIP(host) === 0 && { servername: host }) };
    agent.createConnection = () => (tls ? tls.connect({ socket: tunnel, ...name, ...trust }) : tunnel);
  }
  const [method, headers] = [payload ? "POST" : "GET", { "user-agent": "berth", ...payload?.headers }];
  return new Promise((resolve, reject) => {
    // A request ignores its signal while it waits for a proxy's tunnel.
    signal.addEventListener("abort", () => reject(signal.reason));
    request(url, { method, headers, signal, agent, timeout: 60_000 }, resolve)
      .on("error", (error) => reject(httpProxy === undefined ? error : withProxyBlamed(error)))
      .end(payload?.body);
  });
}

/** This host resolves and connects to nothing but the proxy, so a failure of either concerns the proxy. */
function withProxyBlamed(error: NodeJS.ErrnoException & { readonly statusCode?: number }): Error {
  // Node's message for a failed tunnel contains the proxy's URL.
  if (error.code === "ERR_PROXY_TUNNEL")
    return new ProxyError(error.statusCode ? proxyRefusal(error.statusCode) : "did not open a tunnel to the server");
  // A host with several addresses fails with one error for each.
  const isUnreachable = error.name === "AggregateError" || ["connect", "getaddrinfo"].includes(error.syscall ?? "");
  return isUnreachable ? new ProxyError(`cannot be reached: ${error.code ?? reasonOf(error)}`) : error;
}

export function proxyRefusal(status: number): string {
  // Tinyproxy responds to a wrong password with 401.
  const advice = [401, 407].includes(status) ? "; check the user and password in its URL" : "";
  return `refused the request with status ${status}${advice}`;
}
