/** Reads the URL of a proxy. Node's own errors would repeat it with its password, so Node gets only a valid one. */
import { unescape as decoded } from "node:querystring";

export interface UsableProxy {
  /** Messages name the variable and never its value, because a mistyped URL can have its password anywhere. */
  readonly variable: string;
  readonly url: URL;
}

export interface UnusableProxy {
  readonly variable: string;
  readonly problem: string;
}

const protocols = ["http", "https", "socks", "socks5", "socks5h"];

export function parseProxy(variable: string, text: string): UsableProxy | UnusableProxy {
  // A proxy's URL has no path, so the last `@` ends the credentials, even if they contain an unescaped `/` or `#`.
  const [, scheme = "http", user = "", password = "", server = ""] =
    /^(?:(\w+):\/\/)?(?:([^:]*)(?::(.*))?@)?(.*)$/s.exec(text.trim()) ?? [];
  if (!protocols.includes(scheme.toLowerCase()))
    return { variable, problem: "its protocol is not http, https, socks5 or socks5h" };
  const url = URL.parse(`${scheme}://${server}`);
  if (url === null || url.hostname === "") return { variable, problem: "its URL has no valid host and port" };
  const escaped = (part: string) => encodeURIComponent(decoded(part));
  return { variable, url: Object.assign(url, { username: escaped(user), password: escaped(password) }) };
}

/** The proxy, and not the receiver, has failed or refused. The message continues "the proxy in VARIABLE". */
export class ProxyError extends Error {}

/** A URL has brackets around an IPv6 address, which sockets do not accept. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, "");
}

export function portOf({ port, protocol }: URL): number {
  return Number(port || (protocol === "https:" ? 443 : 80));
}
