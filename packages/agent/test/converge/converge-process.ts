/**
 * Runs one convergence run in a separate process, for tests that kill it. Prints `ready`, waits for a line on standard
 * input, prints `begin`, prints `step` when the first step starts, and prints the report as one line of JSON.
 *
 * Argument: JSON of `{ config, options }`.
 */
import { once } from "node:events";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { BerthHost, type ConvergeOptions } from "../../src/converge/converge.ts";

const { config, options } = JSON.parse(process.argv[2] ?? "") as { config: BerthConfig; options: ConvergeOptions };
const aborted = new AbortController();
process.on("SIGTERM", () => aborted.abort());
// Modules are loaded up front, so that a kill hits the convergence run rather than module loading.
await import("@berth/drivers/embedded/embedded-hypervisor");
await import("@berth/drivers/libvirt/libvirt-hypervisor");
process.stdout.write("ready\n");
await once(process.stdin, "data");
process.stdin.destroy();
process.stdout.write("begin\n");
await using host = new BerthHost({ config });
let hasStepped = false;
const report = await host.converge({
  ...options,
  signal: aborted.signal,
  onEvent: ({ kind }) => {
    if (kind === "step" && !hasStepped) process.stdout.write("step\n");
    hasStepped ||= kind === "step";
  },
});
process.stdout.write(`${JSON.stringify(report)}\n`);
