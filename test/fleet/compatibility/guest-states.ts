import { readdirSync, readFileSync } from "node:fs";
import type { Fleet } from "../../support/fleet/fleet.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { until } from "../../support/until.ts";
import type { GuestState } from "./steps.ts";

/** Waits until h1 reports the guest in this state, so that each command meets the condition that its test names. */
export async function awaitState(fleet: Fleet, guest: string, state: GuestState, after: string): Promise<void> {
  const host = fleet.host("h1");
  let seen: unknown;
  const isReached = async () => {
    const item = (await agentOf(host).list("guests")).items.find(({ name }) => name === guest);
    const claims = async () => (await agentOf(host).snapshot()).claims;
    const runs = item?.state === "running" && item.here?.phase === "running";
    const isStopped = item?.state === "off" && item.stopped !== undefined;
    const isHeld = item?.held_until !== undefined;
    seen = item;
    return {
      running: () => runs && !isHeld,
      stopped: () => isStopped,
      held: () => runs && isHeld,
      pinned: async () =>
        runs && (await claims()).guests.some((view) => view.guest === guest && view.pinnedTo === "h1"),
      "never run": () => item?.promised === "down" && item.state !== "running",
      "no quorum": async () => item?.state !== "running" && (await claims()).leaseRemainingMs <= 0,
      "on h2": () => item?.state === "running" && item.host === "h2" && item.owner === "h2",
      "held and stopped": () => isStopped && isHeld,
      deleted: () => item === undefined || (item.promised === null && item.host === null),
      off: () => listDomains(fleet)[`h1/${guest}`] === undefined,
    }[state]();
  };
  const details = () => `${JSON.stringify(seen)}\n${fleet.keepLogs()}`;
  await until(`the state "${state}" after ${after}`, isReached, 60_000, 200, details);
}

/** Reads libvirt's status files. A domain's id counts the starts on its host, so it shows an additional restart. */
export function listDomains(fleet: Fleet): Record<string, string> {
  const domains: Record<string, string> = {};
  for (const { name, libvirtd } of fleet.hosts.filter(({ isUp }) => isUp)) {
    const directory = libvirtd.outsidePath("/run/libvirt/qemu");
    for (const file of readdirSync(directory).filter((each) => each.endsWith(".xml"))) {
      try {
        const status = readFileSync(`${directory}/${file}`, "utf8");
        const [, state, id] = /<domstatus state='(\w+)'.*?<domain [^>]*id='(\d+)'/s.exec(status) ?? [];
        domains[`${name}/${file.slice(0, -".xml".length)}`] = `${state}, id ${id}`;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      }
    }
  }
  return domains;
}
