import { fleetSettingSchema } from "@berth/runtime/config/fleet-settings";
import { replicaCalls } from "@berth/storage/volumes";
import * as z from "zod";

export const poolCalls = {
  ...replicaCalls,
  /** Checks a pool that is not declared yet. `ids` identify a directory, and `address` is for DRBD. */
  checkPool: [
    fleetSettingSchema,
    z.object({ ids: z.array(z.string()).readonly().optional(), address: z.string().optional() }),
  ],
} as const;

/** These calls erase a disk, or wait for that. */
const slowCalls = ["createReplica", "extendReplica", "restoreReplica", "removeReplica"];

export const poolTimeoutsMs = Object.fromEntries(
  Object.keys(poolCalls).map((call) => [call, slowCalls.includes(call) ? 86_400_000 : 50_000]),
);
