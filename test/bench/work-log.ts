/** Counts a fleet's ballots and syncs, so that even a run that does not finish shows whether work was repeated. */
import { setTimeout as delay } from "node:timers/promises";
import type { CaseResult } from "./case-types.ts";
import { sum } from "./plateau.ts";
import type { ProcessFleet } from "./process-fleet.ts";
import type { HostWork, ProcessHost } from "./process-host.ts";

/** Each reading costs every agent a snapshot. */
const readEveryMs = 60_000;

export class WorkLog {
  readonly #fleet: ProcessFleet;
  readonly #notes = new Map<string, string>();

  constructor(fleet: ProcessFleet) {
    this.#fleet = fleet;
  }

  get notes(): readonly string[] {
    return [...this.#notes.values()];
  }

  /** Yields the counts every minute while `phase` runs, and when it has ended or failed. */
  async *during(what: string, phase: () => Promise<void>): AsyncGenerator<CaseResult> {
    const [before, beganMs, lostBefore] = [await this.#read(), performance.now(), this.#fleet.leasesLost];
    const work = phase();
    const ended = work.then(
      () => "finished",
      () => "failed",
    );
    for (let state = "unfinished"; state === "unfinished"; ) {
      state = await Promise.race([ended, delay(readEveryMs, "unfinished", { ref: false })]);
      const head = `${what}: ${state} after ${((performance.now() - beganMs) / 1000).toFixed(0)} s`;
      const { hosts, leasesLost } = this.#fleet;
      const records = `the first host has ${hosts[0]?.recordCount} records, and ${leasesLost - lostBefore} leases were lost`;
      this.#notes.set(what, `${head}; ${records}. ${workText(before, await this.#read())}`);
      yield { notes: this.notes };
    }
    await work;
  }

  /** Omits the agents that do not respond. */
  async #read(): Promise<ReadonlyMap<ProcessHost, HostWork>> {
    const results = await Promise.allSettled(this.#fleet.hosts.map(async (host) => [host, await host.work()] as const));
    return new Map(results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])));
  }
}

function workText(before: ReadonlyMap<ProcessHost, HostWork>, after: ReadonlyMap<ProcessHost, HostWork>): string {
  const added = (name: keyof HostWork) =>
    [...after].map(([host, work]) => work[name] - (before.get(host)?.[name] ?? 0));
  const total = (name: keyof HostWork) => sum(added(name)).toFixed(0);
  return `The ${after.size} agents that responded began ${total("ballots")} ballots, resent one ${total("resent")} times and gave up ${total("expired")}. They sent each voter ${total("prepares")} PREPAREs, and the busiest store synced ${Math.max(0, ...added("syncs"))} times.`;
}
