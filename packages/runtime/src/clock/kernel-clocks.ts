import { uptime } from "node:os";

/** `CLOCK_BOOTTIME`, for which Node offers only 10 ms resolution, and `CLOCK_MONOTONIC`. */
export const kernelReadings = {
  bootMs: (): number => uptime() * 1000,
  monoMs: (): number => Number(process.hrtime.bigint()) / 1e6,
};
