import { fleetSettingSchema } from "@berth/runtime/config/fleet-settings";
import { replicaCalls } from "@berth/storage/volumes";
import * as z from "zod";

const pair = z.object({
  resource: z.string(),
  config: z.int(),
  only: z.string().exactOptional(),
  stale: z.string().exactOptional(),
  isUnverified: z.literal(true).exactOptional(),
});
const volumeRecord = z.object({
  guest: z.string(),
  epoch: z.int(),
  serial: z.int(),
  host: z.string(),
  pair: pair.optional(),
});

export const poolCalls = {
  ...replicaCalls,
  /** Checks a pool that is not declared yet. `ids` identify a directory, and `address` is for DRBD. */
  checkPool: [
    fleetSettingSchema,
    z.object({ ids: z.array(z.string()).readonly().optional(), address: z.string().optional() }),
  ],
  /** The newest state record of a guest, or of any guest that has a volume. Hosts of release 0.4.0 lack this call. */
  findRecord: [
    z.object({ guest: z.string().optional(), volume: z.string().optional() }),
    z.object({ record: volumeRecord.optional() }),
  ],
} as const;

const dayMs = 86_400_000;
/** Zeroing 3 TiB at 30 MiB/s takes more than a day. A timer can wait for almost 25 days. */
const erasureMs = 24 * dayMs;

const timeoutsMs: Readonly<Record<string, number>> = {
  createReplica: erasureMs,
  extendReplica: erasureMs,
  // These calls read a disk, or wait for other work on it.
  restoreReplica: dayMs,
  removeReplica: dayMs,
  shrinkReplica: dayMs,
  measureReplica: dayMs,
  digestReplica: dayMs,
  findRecord: 5_000,
} satisfies Partial<Record<keyof typeof poolCalls, number>>;

export const poolTimeoutsMs = Object.fromEntries(
  Object.keys(poolCalls).map((call) => [call, timeoutsMs[call] ?? 50_000]),
);
