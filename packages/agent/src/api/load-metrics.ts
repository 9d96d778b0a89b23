/** The counters of this host's last sample. A scrape takes no sample, so it never waits for a hypervisor. */
import type { GuestCounters } from "@berth/drivers/hypervisor";
import { Counter, Gauge, type Registry } from "prom-client";
import type { Reading } from "../load/load-sampler.ts";

/** Registers the metrics, and returns the function that updates them. */
export function loadMetrics(registry: Registry): (reading: Reading | undefined) => void {
  const metric = (name: string, help: string, labelNames: readonly string[]) => {
    const options = { name: `berth_${name}`, help, labelNames, registers: [registry] };
    return name.endsWith("_total") ? new Counter(options) : new Gauge(options);
  };
  const guest = ["domain", "uuid"];
  const directed = [...guest, "direction"];
  const metrics = {
    hostCpu: metric("host_cpu_seconds_total", "Time that this host's CPUs were `busy` or `idle`.", ["mode"]),
    hostMemory: metric("host_memory_bytes", "This host's memory that is `used` or `available`.", ["state"]),
    cpu: metric("guest_cpu_seconds_total", "CPU time of a guest that is active here.", guest),
    memory: metric("guest_memory_used_bytes", "Resident memory of a guest's process.", guest),
    disk: metric("guest_disk_bytes_total", "Bytes of a guest's disks, by `read` and `write`.", directed),
    operations: metric("guest_disk_operations_total", "Requests to a guest's disks, by `read` and `write`.", directed),
    network: metric("guest_network_bytes_total", "Bytes of a guest's NICs, by `receive` and `transmit`.", directed),
  };
  const ofGuests: readonly (readonly [keyof GuestCounters, Counter | Gauge, direction?: string])[] = [
    ["cpuSeconds", metrics.cpu],
    ["memoryBytes", metrics.memory],
    ["readBytes", metrics.disk, "read"],
    ["writtenBytes", metrics.disk, "write"],
    ["reads", metrics.operations, "read"],
    ["writes", metrics.operations, "write"],
    ["receivedBytes", metrics.network, "receive"],
    ["sentBytes", metrics.network, "transmit"],
  ];
  return (reading) => {
    // A prom-client counter cannot be set, so each is reset and then incremented.
    for (const each of Object.values(metrics)) each.reset();
    if (reading === undefined) return;
    const { busySeconds, idleSeconds, memoryBytes, memoryUsedBytes } = reading.host;
    metrics.hostCpu.inc({ mode: "busy" }, busySeconds);
    metrics.hostCpu.inc({ mode: "idle" }, idleSeconds);
    metrics.hostMemory.inc({ state: "used" }, memoryUsedBytes);
    metrics.hostMemory.inc({ state: "available" }, memoryBytes - memoryUsedBytes);
    for (const [domain, { uuid, counters }] of reading.guests)
      for (const [name, series, direction] of ofGuests) {
        const value = counters[name];
        if (value !== undefined) series.inc({ domain, uuid, ...(direction && { direction }) }, value);
      }
  };
}
