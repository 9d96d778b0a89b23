import { maintenanceSteps } from "@berth/claims";
import { z } from "zod";
import { replicationItems, replicationText } from "../../status/views/replication.ts";
import { quorumLossWithout, refusal, requireNotHeld } from "../host-checks.ts";
import { requireVoters } from "../member-checks.ts";
import { name, operation, text } from "../operation.ts";

/** Checks that quorum and replicas survive without this host. The plan of its drain shows whether memory does. */
export const planMaintenance = operation({
  schema: z.strictObject({ kind: z.literal("plan-maintenance") }),
  access: "dry-run",
  describe: () => "maintain",
  validate(_command, { snapshot, host }) {
    requireVoters("take the maintenance slot", "maintenance slot", snapshot);
    requireNotHeld(snapshot, [`host/${host}`]);
    const loss = quorumLossWithout(host, snapshot);
    if (loss !== undefined) throw refusal(loss, "Bring the other voters back, or add a witness.");
    const degraded = replicationItems(snapshot).find(
      ({ state, replicas }) => state !== "in-sync" && replicas.some((replica) => replica.host === host),
    );
    if (degraded !== undefined)
      throw refusal(
        `${degraded.guest} may need its replica on ${host}: ${replicationText(degraded)}`,
        "Try again when both replicas are current.",
      );
    return { steps: [] };
  },
});

/** Takes, updates or frees the slot. The ballot decides, and the status shows the result. */
export const maintenance = operation({
  schema: z.strictObject({
    kind: z.literal("maintenance"),
    run: z.int().nonnegative(),
    step: z.enum(maintenanceSteps),
    /** The time allowed for the step. */
    seconds: z
      .number()
      .min(0)
      .max(7 * 86_400)
      .optional(),
    reason: z.string().max(4_096).optional(),
    /** Only `free` may name another host's run. */
    holder: name.optional(),
    operator: text,
  }),
  describe: ({ step, holder }) => (holder === undefined ? `maintain (${step})` : `maintain --release (${holder})`),
  validate({ kind, run, step, seconds = 0, reason = "", holder }, { snapshot }) {
    requireVoters("take the maintenance slot", "maintenance slot", snapshot);
    const { self, wallClockMs: stamp } = snapshot;
    const host = step === "free" ? (holder ?? self) : self;
    return {
      steps: [{ kind, slot: { host, run, step, dueAtMs: Math.round(stamp + seconds * 1_000), reason }, stamp }],
    };
  },
});
