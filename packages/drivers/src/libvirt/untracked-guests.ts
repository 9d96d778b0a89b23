/** If a restarting libvirtd cannot read a guest's status file, it reports the guest as off but leaves QEMU running. */
import { readdirSync } from "node:fs";
import type { Observation, ObservedDomain } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { guestProcess, isAlive } from "./guest-process.ts";

/** @param isStarting whether an entry describes a domain as it was before a start that is in progress */
export async function withUntrackedGuests(
  poll: () => Promise<Observation>,
  pidDirectory = "/run/libvirt/qemu",
  isStarting: (domain: ObservedDomain) => boolean = () => false,
): Promise<Observation> {
  const first = await poll();
  const files = filesIn(pidDirectory);
  const suspects = new Map(
    first.domains.flatMap((domain) => {
      const { name, uuid, state } = domain;
      if (state !== "shutoff" || isStarting(domain) || !files.has(`${name}.pid`)) return [];
      const process = guestProcess({ guest: name, uuid }, { pidDirectory });
      return process === undefined ? [] : [[uuid, process] as const];
    }),
  );
  if (suspects.size === 0) return first;
  // A guest may just have started. libvirt is wrong only if the process was alive both before and after a poll.
  const second = await poll();
  const domains = second.domains.map((domain): ObservedDomain => {
    const process = suspects.get(domain.uuid);
    if (domain.state !== "shutoff" || isStarting(domain) || process === undefined || !isAlive(process)) return domain;
    const { cause: _cause, ...rest } = domain;
    const unknownReason = `libvirt reports it as shut off, but its QEMU process ${process.pid} is alive; shut the guest down from inside, or end that process`;
    return { ...rest, state: "unknown", unknownReason };
  });
  return { ...second, domains };
}

/** Lists a directory. The result is empty for a user without read access, who then has to trust libvirt's state. */
function filesIn(directory: string): ReadonlySet<string> {
  try {
    return new Set(readdirSync(directory));
  } catch (error) {
    if (["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return new Set();
    throw new AgentError("OPERATION_FAILED", `${directory} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
}
