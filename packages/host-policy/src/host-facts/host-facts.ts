import { availableParallelism, hostname, type as kernelName, machine, release, userInfo, version } from "node:os";
import type { GuestType } from "@berth/model";
import type { HostFacts, UserFacts } from "@berth/policy";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import { ownNames, parseHostsFile, qualifiedName } from "./hosts-file.ts";
import { defaultGateway, interfaceFacts } from "./network-facts.ts";

interface Distribution {
  readonly id: string;
  readonly versionId?: string;
  readonly codename?: string;
  readonly values: ReadonlyMap<string, string>;
}

export interface HypervisorFacts {
  /** Version reported by the first libvirt connection that responded, such as `9.0.0`. */
  readonly libvirtVersion?: string;
  readonly hypervisors: readonly GuestType[];
}

export function readHostFacts(workDir: string, hypervisors: HypervisorFacts, now = new Date()): HostFacts {
  const hostName = hostname();
  const hosts = parseHostsFile(readTextOrUndefined("/etc/hosts") ?? "");
  const interfaces = interfaceFacts();
  const ownAddresses = new Set(interfaces.flatMap(({ ipv4, ipv6 }) => [...ipv4, ...ipv6]));
  const fqdn = qualifiedName(hostName, hosts);
  const gatewayIpv4 = defaultGateway(readTextOrUndefined("/proc/net/route") ?? "");
  const bootSeconds = /^btime (\d+)$/m.exec(readTextOrUndefined("/proc/stat") ?? "")?.[1];
  const user = ownUser();
  const distribution = parseOsRelease(readTextOrUndefined("/etc/os-release") ?? "");
  return {
    hostName,
    ...(fqdn !== undefined && { fqdn }),
    aliases: ownNames(hosts, ownAddresses),
    interfaces,
    ...(gatewayIpv4 !== undefined && { gatewayIpv4 }),
    kernel: { name: kernelName(), release: release(), version: version() },
    ...(distribution !== undefined && { distribution }),
    arch: machine(),
    cpus: availableParallelism(),
    ...hypervisors,
    ...clockFacts(now),
    ...(bootSeconds !== undefined && { bootSeconds: Number(bootSeconds) }),
    ...(user !== undefined && { user }),
    workDir,
  };
}

function ownUser(): UserFacts | undefined {
  try {
    const { username: name, uid, gid, homedir: homeDirectory, shell } = userInfo();
    const accounts = (readTextOrUndefined("/etc/passwd") ?? "").split("\n").map((line) => line.split(":"));
    const description = accounts.find(([account]) => account === name)?.[4] ?? "";
    return { name, uid, gid, description, homeFolder: homeDirectory, shell: shell ?? "" };
  } catch {
    return undefined;
  }
}

function clockFacts(now: Date): Pick<HostFacts, "localTime" | "gmtTime" | "epochSeconds"> {
  return {
    localTime: {
      year: now.getFullYear(),
      month: now.getMonth() + 1,
      day: now.getDate(),
      weekday: now.getDay(),
      hour: now.getHours(),
      minute: now.getMinutes(),
      second: now.getSeconds(),
    },
    gmtTime: {
      year: now.getUTCFullYear(),
      month: now.getUTCMonth() + 1,
      day: now.getUTCDate(),
      weekday: now.getUTCDay(),
      hour: now.getUTCHours(),
      minute: now.getUTCMinutes(),
      second: now.getUTCSeconds(),
    },
    epochSeconds: Math.floor(now.getTime() / 1000),
  };
}

export function parseOsRelease(text: string): Distribution | undefined {
  const values = new Map<string, string>();
  for (const line of text.split("\n")) {
    const match = /^([A-Z0-9_]+)=(?:"(.*)"|'(.*)'|(.*))$/.exec(line.trim());
    if (match?.[1] !== undefined) values.set(match[1], match[2] ?? match[3] ?? match[4] ?? "");
  }
  const id = values.get("ID");
  const versionId = values.get("VERSION_ID");
  const codename = values.get("VERSION_CODENAME");
  if (id === undefined || id === "") return undefined;
  return { id, ...(versionId && { versionId }), ...(codename && { codename }), values };
}
