/**
 * The address and host names under which health checks, metrics and the status page are served.
 *
 * These pages reveal guest and host names and need no authentication, so they stay on loopback unless the configuration
 * names another address. A web page in an operator's browser could still reach them through DNS rebinding, so requests
 * with an unknown host name are refused.
 */
import { isIP } from "node:net";
import { AgentError } from "@berth/runtime/agent-error";

export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

/** @throws AgentError CONFIG_INVALID */
export function parseHttpAddress(text: string): HttpAddress {
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([^:]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) {
    throw new AgentError("CONFIG_INVALID", `http_listen: "${text}" is not host:port, such as 127.0.0.1:7948`, {
      remedy: "to listen on all addresses, use 0.0.0.0:7948 or [::]:7948",
    });
  }
  return { host: match[1] ?? match[2] ?? "", port };
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(host);
}

export interface ServedNames {
  readonly listen: HttpAddress;
  /** This machine's names and those added by the configuration. Compared case-insensitively. */
  readonly names: readonly string[];
}

/** Any IP address is accepted besides the known names, because DNS rebinding cannot redirect one. */
export function isServedName(header: string | undefined, { listen, names }: ServedNames): boolean {
  if (header === undefined) return true;
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([^:]*))(?::\d+)?$/.exec(header);
  const host = (match?.[1] ?? match?.[2] ?? "").toLowerCase();
  if (isLoopback(host) || names.some((name) => name.toLowerCase() === host)) return true;
  return !isLoopback(listen.host) && isIP(host) !== 0;
}
