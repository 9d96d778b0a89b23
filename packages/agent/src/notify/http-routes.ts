/** Chooses the ways to a receiver. A host's proxy may serve only downloads, so it is never the only way. */
import { BlockList, isIP, isIPv6 } from "node:net";
import { parseEnv } from "node:util";
import { splitList } from "@berth/model/typed-list";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { hostOf, parseProxy, portOf, type UnusableProxy, type UsableProxy } from "./proxy.ts";

export interface Route {
  /** Absent for a direct connection. */
  readonly proxy?: UsableProxy | UnusableProxy;
}

/** Returns the routes in the order in which they are tried. */
export function routesTo(url: URL): readonly [Route, Route?] {
  if (/^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname)) return [{}];
  // Logins get the variables of /etc/environment, but services do not.
  const sources = [process.env, parseEnv(readOrUndefined("/etc/environment") ?? "")];
  const read = (name: string) => sources.flatMap((each) => each[name] ?? each[name.toUpperCase()] ?? [])[0] ?? "";
  const variable = [url.protocol.replace(":", "_proxy"), "all_proxy"].find((name) => read(name).trim() !== "");
  const exempt = splitList(read("no_proxy").toLowerCase());
  if (variable === undefined || exempt.some((entry) => namesHost(entry, url))) return [{}];
  const proxy = parseProxy(variable, read(variable));
  // Release 0.4.0 ignored subnets, so a receiver in one of them may depend on the proxy.
  return exempt.some((entry) => isInRange(entry, url)) ? [{}, { proxy }] : [{ proxy }, {}];
}

/** As for curl, a domain includes its subdomains, a final dot does not count, and addresses are compared by value. */
function namesHost(entry: string, url: URL): boolean {
  const address = entry.replace(/^\[(.*)\]$/, "$1");
  if (isIP(address) !== 0) return isInRange(`${address}-${address}`, url);
  const host = url.hostname.replace(/\.$/, "");
  const suffix = entry.replace(/\.$/, "").replace(/^(\*(?=\.))?\.?/, ".");
  const names = [host, `${host}:${portOf(url)}`, `${hostOf(url)}:${portOf(url)}`];
  const isNamed = names.some((name) => `.${name}`.endsWith(suffix));
  return entry === "*" || (isNamed && entry !== `*.${host}`) || (entry.includes("-") && isInRange(entry, url));
}

/** @param entry `ADDRESS/LENGTH` or `FIRST-LAST` */
function isInRange(entry: string, url: URL): boolean {
  const [, first = "", separator, rest = ""] = /^(.+)([/-])(.+)$/.exec(entry.replace(/[[\]]/g, "")) ?? [];
  const [list, family] = [new BlockList(), isIPv6(first) ? "ipv6" : "ipv4"] as const;
  try {
    if (separator === "/") list.addSubnet(first, Number(rest), family);
    else list.addRange(first, rest, family);
  } catch {
    return false;
  }
  return list.check(hostOf(url), family);
}
