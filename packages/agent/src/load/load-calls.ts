/** The calls with which an agent fetches another host's load. Release 0.5.0 refuses them as unknown. */
import { guestId as guest } from "@berth/p2p/schemas/common-schema";
import { z } from "zod";
import { declareCalls, hostCallDefaults, type ResponseOf } from "../core/call-table.ts";
import { minutesPerDay, type Series, type Usage } from "./load-history.ts";

const period = z.int().min(1).max(minutesPerDay);
const amount = z.number().min(0).nullable();
const points = z.array(amount).max(minutesPerDay).readonly();

const usage: z.ZodType<Usage> = z.object({
  minutes: z.number(),
  cpus_used: amount,
  cpus_used_peak: amount,
  memory_used_bytes: amount,
  disk_bytes_per_second: amount,
  iops: amount,
  network_bytes_per_second: amount,
});

const series: z.ZodType<Series> = z.object({
  cpus_used: points,
  memory_used_bytes: points,
  disk_bytes_per_second: points,
  network_bytes_per_second: points,
});

export const loadCalls = declareCalls(hostCallDefaults, {
  /** Lists every guest that was active on the host in the period. `ageMinutes` is 0 for one that still is. */
  loadUsage: [
    z.object({ minutes: period }),
    z.object({
      cpus: z.number().min(1),
      memoryBytes: z.number(),
      host: usage,
      guests: z.array(z.object({ guest, ageMinutes: z.number(), usage })),
    }),
  ],
  /** Omits the guests of which the host has no samples. */
  loadSeries: [
    z.object({ minutes: period, guests: z.array(guest).max(100).readonly() }),
    z.object({ host: series, guests: z.array(z.object({ guest, series })) }),
  ],
});

export type UsageReport = ResponseOf<(typeof loadCalls)["loadUsage"]>;
export type SeriesReport = ResponseOf<(typeof loadCalls)["loadSeries"]>;
