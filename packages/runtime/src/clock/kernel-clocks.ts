import { uptime } from "node:os";

/** `CLOCK_BOOTTIME` in ticks of 10 ms (Node has no finer one), and `CLOCK_MONOTONIC`. `openHostClock` checks them. */
export const kernelReadings = {
  bootMs: (): number => uptime() * 1000,
  monoMs: (): number => Number(process.hrtime.bigint()) / 1e6,
};
