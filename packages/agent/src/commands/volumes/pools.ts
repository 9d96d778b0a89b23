import { isPoolHost } from "@berth/runtime/config/pool";
import * as z from "zod";
import { notFound, refusal } from "../../operations/host-checks.ts";
import { name } from "../../operations/operation.ts";
import type { FleetAccess } from "../fleet-access.ts";
import { commandRow, onGuest, type PlannedCommand, planTask } from "../guest-command.ts";
import { knownDevices } from "../hardware/known-devices.ts";
import { cacheOfDisk } from "../shared/disk-cache.ts";
import { guestHosts, RemoteGuest } from "../shared/remote-guest.ts";

/** Returns a reachable host of the pool: `wanted` if that is given, and otherwise preferably this one. */
export async function poolHost(name: string, fleet: FleetAccess, wanted?: string): Promise<string> {
  const { pools = new Map(), self } = await fleet.snapshot();
  const pool = pools.get(name);
  if (pool === undefined) throw notFound(`the fleet has no pool "${name}"`, name, [...pools.keys()]);
  const hosts = (await guestHosts(fleet)).up.filter((each) => isPoolHost(pool, each));
  const host = wanted ?? (hosts.includes(self) ? self : hosts[0]);
  if (host === undefined) throw refusal(`no host of the pool ${name} is reachable`, "See `berth get hosts`.");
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

/** @param chosen the targets that move; by default all that the guest writes to, now or from its next start */
export async function planMove(
  guest: RemoteGuest,
  pool: string,
  id: string,
  chosen?: readonly string[],
): Promise<PlannedCommand> {
  await poolHost(pool, guest.fleet, guest.host);
  const { written: movable } = await knownDevices(guest);
  const unknown = chosen?.find((target) => !movable.includes(target));
  if (unknown !== undefined)
    throw refusal(`${guest.name} has no writable disk ${unknown}`, `Name one of these: ${movable.join(", ")}.`);
  const targets = movable.filter((target) => chosen?.includes(target) ?? true);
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
  const sentences = [...new Set(planned.flatMap(({ plan }) => plan.sentences))];
  return {
    host: guest.host,
    sentences: sentences.length > 0 ? sentences : [`${guest.name} already has that.`],
    steps: [...moves.map(({ step }) => step), { kind: "policy", edit: { kind: "move-disks", disks } }],
  };
}
