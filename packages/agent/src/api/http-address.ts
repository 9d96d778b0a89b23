/**
 * Where health, metrics and the status page are served, and under which names.
 *
 * They tell guests and hosts by name, and no reader signs in. So they stay on this machine unless the configuration names an address that others
 * reach. A web page in an operator's browser could still ask there under a name of its own that leads to this address; such names are refused.
 */
import { isIP } from "node:net";
import { AgentError } from "@berth/runtime/agent-error";

/** An address to listen on. */
export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

/** `host:port`. @throws AgentError CONFIG_INVALID */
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

/** `localhost`, 127.0.0.0/8 or ::1. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(host);
}

/** Under which names a listener answers. */
export interface ServedNames {
  readonly listen: HttpAddress;
  /** Of this machine, and what the configuration adds; any case. */
  readonly names: readonly string[];
}

/** Whether a Host header names this very listener: by a name that is known, or by an address, which no name server can point elsewhere. */
export function isServedName(header: string | undefined, { listen, names }: ServedNames): boolean {
  if (header === undefined) return true;
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([^:]*))(?::\d+)?$/.exec(header);
  const host = (match?.[1] ?? match?.[2] ?? "").toLowerCase();
  if (isLoopback(host) || names.some((name) => name.toLowerCase() === host)) return true;
  return !isLoopback(listen.host) && isIP(host) !== 0;
}
