import { isPoolHost } from "@berth/runtime/config/pool";
import * as z from "zod";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import { notFound, refusal } from "../../operations/host-checks.ts";
import { membersWithout } from "../../operations/member-checks.ts";
import { name } from "../../operations/operation.ts";
import { cacheOfDisk } from "./disk-cache.ts";
import { commandRow, onGuest, type PlannedCommand, planTask } from "./guest-command.ts";
import { guestHosts, RemoteGuest } from "./remote-guest.ts";

/** Whether the host can work on volumes. An older release would ignore the pool in a task, and create a file. */
export async function knowsPools(host: string, fleet: FleetAccess): Promise<boolean> {
  const snapshot = await fleet.snapshot();
  return snapshot.pools !== undefined && !membersWithout("fleet-settings", snapshot).includes(host);
}

/** @throws AgentError REFUSED unless every member has the calls and the jobs of a feature of release 0.5.0 */
export async function requireUpgraded(
  what: string,
  fleet: Pick<FleetAccess, "snapshot">,
  otherwise = "",
  feature: "volume-objects" | "backups" = "volume-objects",
): Promise<void> {
  const older = membersWithout(feature, await fleet.snapshot());
  if (older.length > 0)
    throw refusal(
      `${what} needs release 0.5.0 on every host`,
      `Upgrade Berth on ${older.join(", ")}. ${otherwise}`.trim(),
    );
}

/** Returns a reachable host of the pool: `wanted` if that is given, and otherwise preferably this one. */
export async function poolHost(name: string, fleet: FleetAccess, wanted?: string): Promise<string> {
  const { pools = new Map(), self } = await fleet.snapshot();
  const pool = pools.get(name);
  if (pool === undefined) throw notFound(`the fleet has no pool "${name}"`, name, [...pools.keys()]);
  const hosts = (await guestHosts(fleet)).up.filter((each) => isPoolHost(pool, each));
  const host = wanted ?? (hosts.includes(self) ? self : hosts[0]);
  if (host === undefined) throw refusal(`no host of the pool ${name} is reachable`, "See `berth get hosts`.");
  if (!(await knowsPools(host, fleet)))
    throw refusal(`the release on ${host} has no pools`, "Upgrade Berth on that host.");
  return host;
}

export const deleteVolume = commandRow({
  ...onGuest("delete-volume", { pool: name, unknown_owner: z.boolean().optional() }),
  summary: "Deletes a volume that no guest uses. `guest` is the name of the volume.",
  right: "root",
  text: ({ pool, guest }) => `pool delete-volume ${pool} ${guest}`,
  steps: () => ["delete-volumes"],
  async plan({ pool, guest: name, unknown_owner: foreign }, { fleet }) {
    const creator = (await fleet.snapshot()).jobs?.find(
      ({ id, state }) => state !== "failed" && name.includes(id.slice(0, 8)),
    );
    if (creator !== undefined)
      throw refusal(`\`berth ${creator.command}\` is still working on ${name}`, "See `berth get jobs`.");
    const host = await poolHost(pool, fleet);
    const { plan, step } = await planTask(new RemoteGuest(name, host, fleet), {
      kind: "delete-volumes",
      pool,
      foreign,
    });
    return { host, sentences: plan.sentences, steps: [step] };
  },
});

export async function planMove(guest: RemoteGuest, pool: string, id: string): Promise<PlannedCommand> {
  await poolHost(pool, guest.fleet, guest.host);
  const { active, disks: present } = await guest.details();
  if (!active) await requireUpgraded(`the move of a guest that is off`, guest.fleet, `Or start ${guest.name} first.`);
  const targets = present.flatMap(({ writable, target }) => (writable ? target : []));
  const planned = await Promise.all(
    targets.map(async (key) => {
      const task = { kind: "move-disk", target: key, pool, id } as const;
      const { plan, step } = await planTask(guest, task);
      const cache = plan.xml === undefined ? undefined : await cacheOfDisk(plan.xml, guest.fleet);
      return { key, plan, step: { ...step, task: { ...task, ...(cache && { cache }) } } };
    }),
  );
  const moves = planned.filter(({ plan }) => plan.xml !== undefined);
  const disks = moves.map(({ key, plan }) => ({ key, xml: plan.xml ?? "" }));
  return {
    host: guest.host,
    sentences:
      moves.length > 0
        ? [...new Set(moves.flatMap(({ plan }) => plan.sentences))]
        : [`${guest.name} already has that.`],
    steps: [...moves.map(({ step }) => step), { kind: "policy", edit: { kind: "move-disks", disks } }],
  };
}
