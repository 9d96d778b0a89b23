/** Sends one request by one route. `fetch` rejects credentials in a URL, and repeats the URL in its errors. */
import type { IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { reasonOf } from "@berth/model/reason-of";
import type { Route } from "./http-routes.ts";
import { hostOf, ProxyError } from "./proxy.ts";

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
  const isSocks = proxy?.url.protocol.startsWith("socks") === true;
  const href = proxy?.url.href;
  const route: RequestOptions = isSocks
    ? await socksOptions(proxy.url, url)
    : { agent: new Agent({ proxyEnv: { http_proxy: href, https_proxy: href }, ...trust }) };
  const [method, headers] = [payload ? "POST" : "GET", { "user-agent": "berth", ...payload?.headers }];
  return new Promise((resolve, reject) => {
    // A request ignores its signal while it waits for a proxy's tunnel.
    signal.addEventListener("abort", () => reject(signal.reason));
    request(url, { method, headers, signal, timeout: 60_000, ...trust, ...route }, resolve)
      .on("error", (error) => reject(isSocks ? withSocksBlamed(error) : proxy ? withProxyBlamed(error) : error))
      .end(payload?.body);
  });
}

async function socksOptions(proxy: URL, target: URL): Promise<RequestOptions> {
  // The library would throw in an event handler, which ends the process.
  const fields = [proxy.username, proxy.password, target.hostname];
  if (fields.some((field) => Buffer.byteLength(decodeURIComponent(field)) > 255))
    throw new ProxyError("cannot be given a name or password of more than 255 bytes");
  const [{ SocksProxyAgent }, dns, tls] = await Promise.all([
    import("socks-proxy-agent"),
    import("node:dns"),
    import("node:tls"),
  ]);
  const agent = new SocksProxyAgent(proxy);
  // The library keeps the brackets of an IPv6 address.
  agent.proxy.host = hostOf(proxy);
  return {
    agent,
    // Only one address is tried, and many proxies have no route for IPv6.
    lookup: (host, _options, done) => dns.lookup(host, { order: "ipv4first" }, done),
    // The library does not give TLS a server's IP address, so the certificate would be checked against another name.
    checkServerIdentity: (_host, certificate) => tls.checkServerIdentity(hostOf(target), certificate),
  };
}

/** The library's own errors have the proxy's credentials in `options`, so only their message is kept. */
function withSocksBlamed(error: Error): Error {
  return "options" in error ? new ProxyError(`failed: ${error.message || "none of its addresses responds"}`) : error;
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
