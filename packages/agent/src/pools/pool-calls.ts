import { fleetSettingSchema } from "@berth/runtime/config/fleet-settings";
import { replicaCalls } from "@berth/storage/volumes";
import * as z from "zod";
import { declareCalls, jobCallDefaults } from "../core/call-table.ts";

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

export const poolCalls = declareCalls(
  { ...jobCallDefaults, timeoutMs: 50_000 },
  {
    ...replicaCalls,
    /** Checks a pool that is not declared yet. `ids` identify a directory, and `address` is for DRBD. */
    checkPool: [
      fleetSettingSchema,
      z.object({ ids: z.array(z.string()).readonly().optional(), address: z.string().optional() }),
    ],
    /** The newest state record of a guest, or of any guest that has a volume. */
    findRecord: [
      z.object({ guest: z.string().optional(), volume: z.string().optional() }),
      z.object({ record: volumeRecord.optional() }),
      { timeoutMs: 5_000 },
    ],
  },
);
