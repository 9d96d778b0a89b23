/** Samples this host and its active guests once a minute, keeps a day of that in memory, and serves it to peers. */
import type { GuestId } from "@berth/claims";
import type { GuestCounters } from "@berth/drivers/hypervisor";
import { isActive, type ObservedDomain } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { HostContext } from "../core/host-context.ts";
import type { Caller } from "../core/rpc.ts";
import type { Service } from "../core/service.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import { managedUri } from "../guests/managed-guests.ts";
import { type HostCounters, readHostCounters } from "./host-counters.ts";
import type { loadCalls, SeriesReport, UsageReport } from "./load-calls.ts";
import { LoadHistory, minutesPerDay, type Sample } from "./load-history.ts";

interface Dependencies extends Pick<HostContext, "clock" | "domains"> {
  readonly agent: Pick<HostContext["agent"], "sampleLoad">;
  readonly hypervisors: Pick<HostHypervisors, "calm">;
  readonly rpc: Pick<Caller<typeof loadCalls>, "register">;
}

export interface GuestReading extends Pick<ObservedDomain, "uuid" | "run"> {
  readonly counters: GuestCounters;
}

/** The counters at one time. */
export interface Reading {
  readonly bootMs: number;
  readonly host: HostCounters;
  readonly guests: ReadonlyMap<GuestId, GuestReading>;
}

export class LoadSampler implements Service {
  /** Tests shorten the minute, so that a quarter of an hour takes seconds. */
  readonly tickMs = Number(process.env.BERTH_TEST_MINUTE_MS) || 60_000;
  readonly #deps: Dependencies;
  readonly #host = new LoadHistory();
  readonly #guests = new Map<GuestId, LoadHistory>();
  #latest: Reading | undefined;
  #minute = 0;
  #isReading = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    deps.rpc.register({
      loadUsage: (_from, { minutes }) => this.#usage(minutes),
      loadSeries: (_from, { minutes, guests }) => this.#series(minutes, guests),
    });
  }

  get latest(): Reading | undefined {
    return this.#latest;
  }

  start(): void {
    this.tick();
  }

  tick(): void {
    void this.sample();
  }

  async sample(): Promise<void> {
    if (this.#isReading || !this.#deps.agent.sampleLoad) return;
    this.#isReading = true;
    const [bootMs, host] = [this.#deps.clock.now().bootMs, readHostCounters()];
    const reading = { bootMs, host, guests: await this.#readGuests() };
    if (this.#latest !== undefined) this.#record(this.#latest, reading);
    this.#latest = reading;
    this.#isReading = false;
  }

  async #readGuests(): Promise<Reading["guests"]> {
    const { domains, hypervisors } = this.#deps;
    const active = domains.isReachable ? [...domains.byName.values()].filter(({ state }) => isActive(state)) : [];
    const guests = new Map<GuestId, GuestReading>();
    for (const [uri = "", ofUri] of Map.groupBy(active, ({ name }) => domains.uris.get(name))) {
      // Cloud guests use nothing of the host that manages them.
      if (uri === managedUri) continue;
      // The polls report a hypervisor that cannot be reached.
      const hypervisor = await hypervisors.calm(uri).catch(() => undefined);
      const found = await hypervisor?.guestCounters?.(ofUri);
      for (const { name, uuid, run } of ofUri)
        guests.set(name, { uuid, ...(run !== undefined && { run }), counters: found?.get(name) ?? {} });
    }
    return guests;
  }

  #record(before: Reading, after: Reading): void {
    const elapsedMs = after.bootMs - before.bootMs;
    this.#minute += Math.max(1, Math.round(elapsedMs / this.tickMs));
    const samples = [...after.guests].map(([guest, { uuid, run, counters }]) => {
      const earlier = before.guests.get(guest);
      // Counters begin anew with each run.
      const isSameRun = earlier?.uuid === uuid && earlier.run === run;
      const sample = guestSample(isSameRun ? earlier.counters : {}, counters, elapsedMs / 1_000);
      const history = this.#guests.get(guest) ?? new LoadHistory();
      this.#guests.set(guest, history);
      history.add(this.#minute, sample);
      return sample;
    });
    this.#host.add(this.#minute, hostSample(before.host, after.host, samples));
    for (const [guest, { newestMinute }] of this.#guests)
      if (this.#minute - newestMinute >= minutesPerDay) this.#guests.delete(guest);
  }

  #usage(minutes: number): UsageReport {
    const { cpus, memoryBytes } = this.#requireSamples().host;
    const now = this.#minute;
    const guests = [...this.#guests]
      .filter(([, { newestMinute }]) => now - newestMinute < minutes)
      .map(([guest, history]) => ({
        guest,
        ageMinutes: now - history.newestMinute,
        usage: history.usage(now, minutes),
      }));
    return { cpus, memoryBytes, host: this.#host.usage(now, minutes), guests };
  }

  #series(minutes: number, names: readonly GuestId[]): SeriesReport {
    this.#requireSamples();
    const guests = names.flatMap((guest) => {
      const series = this.#guests.get(guest)?.series(this.#minute, minutes);
      return series === undefined ? [] : { guest, series };
    });
    return { host: this.#host.series(this.#minute, minutes), guests };
  }

  #requireSamples(): Reading {
    if (this.#latest !== undefined && this.#minute > 0) return this.#latest;
    const why = this.#deps.agent.sampleLoad ? "its agent has yet to take its first sample" : "sample_load is off there";
    throw new AgentError("OPERATION_INVALID", why);
  }
}

function guestSample(before: GuestCounters, after: GuestCounters, seconds: number): Sample {
  const rate = (name: keyof GuestCounters) => {
    const added = (after[name] ?? Number.NaN) - (before[name] ?? Number.NaN);
    // A total falls when a disk or a NIC is detached.
    return added >= 0 && seconds > 0 ? added / seconds : Number.NaN;
  };
  return {
    cpus_used: rate("cpuSeconds"),
    memory_used_bytes: after.memoryBytes ?? Number.NaN,
    disk_bytes_per_second: rate("readBytes") + rate("writtenBytes"),
    iops: rate("reads") + rate("writes"),
    network_bytes_per_second: rate("receivedBytes") + rate("sentBytes"),
  };
}

function hostSample(before: HostCounters, after: HostCounters, guests: readonly Sample[]): Sample {
  // The kernel's count of time spent waiting for I/O can fall.
  const [busy, idle] = [after.busySeconds - before.busySeconds, Math.max(0, after.idleSeconds - before.idleSeconds)];
  const total = (field: keyof Sample) => {
    const known = guests.map((sample) => sample[field]).filter((value) => !Number.isNaN(value));
    return known.length === 0 && guests.length > 0 ? Number.NaN : known.reduce((sum, value) => sum + value, 0);
  };
  return {
    cpus_used: busy >= 0 ? (after.cpus * busy) / (busy + idle) : Number.NaN,
    memory_used_bytes: after.memoryUsedBytes,
    disk_bytes_per_second: total("disk_bytes_per_second"),
    iops: total("iops"),
    network_bytes_per_second: total("network_bytes_per_second"),
  };
}
