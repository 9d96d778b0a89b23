import { isIPv6 } from "node:net";
import { splitList } from "@berth/model/typed-list";
import { usage } from "../guests/option-errors.ts";

const defaultPorts = { v1: "6789", v2: "3300" };

/**
 * Turns the syntax of ceph.conf's `mon_host` into one `HOST` or `HOST:PORT` for each monitor, which is all that libvirt
 * can pass on. Ceph then chooses the protocol by the port: version 1 for 6789, and version 2 for any other.
 *
 * @throws CliError USAGE
 */
export function parseMonitors(text: string): string[] {
  // Brackets enclose either an IPv6 address, or the addresses of one monitor.
  const monitors = text.match(/\[\s*(?:v[12]|any):(?:[^[\]]|\[[^[\]]*\])*\](?![^\s,;])|[^\s,;]+/gi) ?? [];
  return monitors.map((monitor) => {
    const addresses = splitList(/^\[\s*((?:v[12]|any):.*)\]$/is.exec(monitor)?.[1] ?? monitor);
    return serverOf(addresses.find((each) => /^v2:/i.test(each)) ?? addresses[0] ?? monitor);
  });
}

function serverOf(address: string): string {
  // The number after the slash is a nonce, which is 0 for a monitor. `v2:3300` is a host named v2.
  const [, protocol, server = ""] = /^(?:(v[12]|any):(?!\d+$))?(.*?)(?:\/0)?$/is.exec(address) ?? [];
  const [, host, typedPort] =
    /^(\w[\w.-]*|\[[\da-f:.]+\])(?::(\d+))?$/i.exec(isIPv6(server) ? `[${server}]` : server) ?? [];
  if (host === undefined || Number(typedPort) > 65_535)
    throw usage(
      `--monitors: "${address}" is not the address of a monitor`,
      "Write HOST, HOST:PORT or [v2:HOST:PORT,v1:HOST:PORT] for each monitor.",
    );
  const version = protocol?.toLowerCase();
  if (version !== "v1" && version !== "v2") return typedPort === undefined ? host : `${host}:${typedPort}`;
  const port = typedPort ?? defaultPorts[version];
  if ((version === "v1") !== (port === defaultPorts.v1))
    throw usage(
      `--monitors: libvirt cannot tell Ceph to use ${version} on port ${port}, as ${address} demands`,
      "Give the monitor's other address, or omit --monitors so that each host reads its ceph.conf.",
    );
  return `${host}:${port}`;
}
