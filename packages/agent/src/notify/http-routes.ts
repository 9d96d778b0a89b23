/** Chooses the ways to a receiver. A host's proxy may serve only downloads, so it is never the only way. */
import { BlockList, isIPv6 } from "node:net";
import { parseEnv } from "node:util";
import { readOrUndefined } from "@berth/runtime/state/read-text";

export interface Route {
  /** Absent for a direct connection. */
  readonly proxy?: string;
}

/** Returns the routes in the order in which they are tried. */
export function routesTo(url: URL): readonly [Route, Route?] {
  if (/^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname)) return [{}];
  // Logins get the variables of /etc/environment, but services do not.
  const sources = [process.env, parseEnv(readOrUndefined("/etc/environment") ?? "")];
  const read = (name: string) => sources.flatMap((each) => each[name] ?? each[name.toUpperCase()] ?? [])[0] ?? "";
  const proxy = read(url.protocol.replace(":", "_proxy")).replace(/^(?!$|\w+:\/\/)/, "http://");
  const exempt =
    read("no_proxy")
      .toLowerCase()
      .match(/[^,\s]+/g) ?? [];
  if (!/^https?:/.test(proxy) || exempt.some((entry) => namesHost(entry, url))) return [{}];
  // Release 0.4.0 ignored subnets, so a receiver in one of them may depend on the proxy.
  return exempt.some((entry) => isInRange(entry, url)) ? [{}, { proxy }] : [{ proxy }, {}];
}

/** As for curl, a domain includes its subdomains. */
function namesHost(entry: string, url: URL): boolean {
  const [host, port] = [hostOf(url), url.port || (url.protocol === "https:" ? 443 : 80)];
  const suffix = entry.replace(/^(\*(?=\.))?\.?/, ".");
  const isNamed = [host, `${host}:${port}`].some((name) => `.${name}`.endsWith(suffix));
  return entry === "*" || (isNamed && entry !== `*.${host}`) || (entry.includes("-") && isInRange(entry, url));
}

/** @param entry `ADDRESS/LENGTH` or `FIRST-LAST` */
function isInRange(entry: string, url: URL): boolean {
  const [, first = "", separator, rest = ""] = /^(.+)([/-])(.+)$/.exec(entry) ?? [];
  const [list, family] = [new BlockList(), isIPv6(first) ? "ipv6" : "ipv4"] as const;
  try {
    if (separator === "/") list.addSubnet(first, Number(rest), family);
    else list.addRange(first, rest, family);
  } catch {
    return false;
  }
  return list.check(hostOf(url), family);
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, "");
}
