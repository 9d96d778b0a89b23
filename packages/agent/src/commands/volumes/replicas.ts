/** The commands on the replicas of DRBD pools. */
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { refusal } from "../../operations/host-checks.ts";
import { name } from "../../operations/operation.ts";
import type { FleetAccess } from "../fleet-access.ts";
import { commandRow, onGuest, type PlannedCommand, type PlannedStep, planTask } from "../guest-command.ts";
import { RemoteGuest } from "../shared/remote-guest.ts";
import { poolHost } from "./pools.ts";

const repair = onGuest("repair-replicas", {
  scope: z
    .enum(["guest", "pool"])
    .optional()
    .describe("What `guest` names. By default it names a pool only if no guest has that name."),
  from: name.optional().describe("The host whose replicas are current, where no record shows that."),
});

export const repairReplicas = commandRow({
  ...repair,
  summary: "Restores the missing replicas of a guest or of a whole pool from the current ones.",
  right: "root",
  trustsRoot: true,
  text: ({ guest }) => `pool repair ${guest}`,
  guests: ({ guest, scope }) => [scope === undefined ? guest : `${scope}/${guest}`],
  besideWaitingJob: (command) => ({ ...command, scope: command.scope ?? "guest" }),
  steps: () => ["repair-replicas"],
  async plan({ guest, scope, from }, { fleet }) {
    const { pools = new Map() } = await fleet.snapshot();
    const isGuest = (await fleet.guests()).some((each) => each.name === guest);
    if (scope === "pool" || (scope === undefined && !isGuest && pools.has(guest))) {
      return onPool(guest, { kind: "repair-replicas", pool: guest, from }, fleet);
    }
    const task = { kind: "repair-replicas", of: guest, from } as const;
    try {
      const found = await RemoteGuest.find(guest, fleet);
      return planned(found.host, await planTask(found, task));
    } catch (error) {
      // A template has never run, so no host is its own.
      const hasRun = (await fleet.details(guest))[0]?.host;
      if (!isGuest || hasRun || !(error instanceof AgentError)) throw error;
      let result: PlannedCommand | undefined;
      for (const [pool, { type }] of pools)
        if (type === "drbd" && !result?.steps[0]?.paths?.length) result = await onPool(pool, task, fleet);
      if (result === undefined) throw error;
      return result;
    }
  },
});

export const verifyReplicas = commandRow({
  request: z.strictObject({ kind: z.literal("verify-replicas"), pool: name }),
  summary: "Compares the replicas of each volume of a DRBD pool. It changes nothing, and fails if they differ.",
  right: "root",
  text: ({ pool }) => `pool verify ${pool}`,
  // A comparison can take days, and must not block a repair.
  guests: ({ pool }) => [`comparison/${pool}`],
  steps: () => ["verify-replicas"],
  async plan({ pool }, { fleet }) {
    return onPool(pool, { kind: "verify-replicas", pool }, fleet);
  },
});

async function onPool(pool: string, task: Parameters<typeof planTask>[1], fleet: FleetAccess): Promise<PlannedCommand> {
  const host = await poolHost(pool, fleet);
  if ((await fleet.snapshot()).pools?.get(pool)?.type !== "drbd")
    throw refusal(
      `the pool ${pool} has no replicas`,
      "Only a DRBD pool has them. Use the tools of this pool's storage.",
    );
  return planned(host, await planTask(new RemoteGuest(`pool/${pool}`, host, fleet), task));
}

function planned(host: string, { plan, step }: PlannedStep): PlannedCommand {
  return { host, sentences: plan.sentences, steps: [step] };
}
