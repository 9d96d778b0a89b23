/** Checks the requirements that this host's kernel answers for. */

import { existsSync } from "node:fs";
import { createServer, isIPv4 } from "node:net";
import { parseCpuList } from "@berth/domain-xml";
import { readUtf8 } from "@berth/runtime/state/read-file";
import type { Requirement, Shortfall } from "../host-fit.ts";

type Of<Kind extends Requirement["kind"]> = Extract<Requirement, { readonly kind: Kind }>;

/** Binds a free port, so that names, loopback ranges and `ip_nonlocal_bind` count as they do for QEMU. */
export function addressShortfall({ address }: Of<"address">): Promise<Shortfall | undefined> {
  if (["0.0.0.0", "127.0.0.1", "::"].includes(address)) return Promise.resolve(undefined);
  const remedy = "listen on an address that every host has, such as 127.0.0.1";
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.on("error", () => resolve({ why: `it listens on ${address}, which this host does not have`, remedy }));
    server.listen({ host: address, port: 0 }, () => server.close(() => resolve(undefined)));
  });
}

/** Reads the kernel's table, because binding the port could take it from a guest that is starting. */
export function portShortfall({ address = "127.0.0.1", port }: Of<"port">): Shortfall | undefined {
  const table = ["/proc/net/tcp", "/proc/net/tcp6"].map(read).join("\n");
  const wanted = isIPv4(address) && address !== "0.0.0.0" ? address : undefined;
  const isTaken = [...table.matchAll(/^ *\d+: (\w+):(\w+) \S+ 0A /gm)].some(([, local = "", number = ""]) => {
    const overlaps =
      wanted === undefined || /^0+$/.test(local) || Buffer.from(local, "hex").reverse().join(".") === wanted;
    return overlaps && Number.parseInt(number, 16) === port;
  });
  return isTaken ? { why: `port ${port} is in use`, remedy: "give it another port, or autoport='yes'" } : undefined;
}

export function hugePageShortfall({ pageKib, memoryKib }: Of<"huge-pages">): Shortfall | undefined {
  const size = pageKib ?? Number(/^Hugepagesize: *(\d+)/m.exec(read("/proc/meminfo"))?.[1] ?? 2_048);
  const count = (name: string) => Number(read(`/sys/kernel/mm/hugepages/hugepages-${size}kB/${name}_hugepages`));
  const free = count("free") - count("resv") + Math.max(0, count("nr_overcommit") - count("surplus"));
  const needed = Math.ceil(memoryKib / size);
  if (free >= needed) return undefined;
  return {
    why: `it needs ${needed} huge pages of ${size} KiB, and ${free} are free`,
    remedy: "reserve more huge pages there",
  };
}

/** A cpuset cgroup rejects a list with any CPU or node that the host lacks. */
export function pinningShortfall({ to, list }: Of<"pinning">): Shortfall | undefined {
  const online = new Set(parseCpuList(read(`/sys/devices/system/${to}/online`) || "0"));
  const missing = [...(parseCpuList(list) ?? [])].find((number) => !online.has(number));
  if (missing === undefined) return undefined;
  const why = `it is pinned to ${to === "cpu" ? "CPU" : "NUMA node"} ${missing}, which this host does not have`;
  return { why, remedy: "pin it to what both hosts have" };
}

/** A file is absent if the kernel lacks the feature. */
function read(path: string): string {
  return existsSync(path) ? readUtf8(path, "state").trim() : "";
}
