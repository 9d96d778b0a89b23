/**
 * An incident is a fault in a test fleet, from the steady state before it to the steady state after it. Its invariants
 * are checked against the recorder's observations, and one line of measurements is printed.
 */
import { grantMs } from "@berth/claims";
import { expect } from "vitest";
import type { Fleet } from "./fleet.ts";
import { nowMs } from "./recorder.ts";
import {
  executingOn,
  handOversOf,
  overlapMs,
  overlapsOf,
  type ProcessLife,
  pausesOf,
  presentOn,
  type RunRecord,
  timeToExactlyOne,
} from "./run-record.ts";

export interface Outcome {
  /** Guests that must each execute on exactly one host at the end. @default all guests of the fleet */
  readonly guests?: readonly string[];
  /** Hosts on which the guests must end up. @default any */
  readonly on?: readonly string[];
  /** Hypervisor processes that must have exited, as `guest on host`. @default none */
  readonly ended?: readonly string[];
  /** Further processes that may have exited. Those of a fenced or rebooted host always may. @default none */
  readonly mayEnd?: readonly string[];
  /** Tolerated total time with two executing copies of a guest. @default 0 */
  readonly overlapMaxMs?: number;
  /** Time allowed from the fault until each guest is on exactly one host. @default {@link takeoverBoundMs} */
  readonly withinMs?: number;
  /** Guests that must have executed without interruption. @default none */
  readonly undisturbed?: readonly string[];
}

export interface Figures {
  readonly overlapMs: number;
  readonly exactlyOneMs: number;
  readonly record: RunRecord;
}

/**
 * Upper bound from a fault until the guest runs elsewhere: D_A plus five times what docs/internals/protocol.md
 * ("Liveness") allows for claim, fence and start, because all hosts share two CPUs.
 */
export function takeoverBoundMs(fleet: Fleet): number {
  return grantMs(fleet.profile) + fleet.profile.renewMs + 10_000;
}

/** A shorter gap in a guest's ticks counts as CPU starvation, not a pause, because three hosts share two CPUs. */
const starvedMs = 1_500;

export class Incident {
  readonly #fleet: Fleet;
  readonly #title: string;
  readonly sinceMs: number;
  readonly #incarnations: ReadonlyMap<string, number>;
  /** Disk faults left by earlier incidents that tolerated an overlap. */
  readonly #diskFaults: readonly string[];
  #faultMs: number;

  private constructor(fleet: Fleet, title: string, incarnations: ReadonlyMap<string, number>) {
    this.#fleet = fleet;
    this.#title = title;
    this.sinceMs = nowMs();
    this.#incarnations = incarnations;
    this.#diskFaults = fleet.diskFaults();
    this.#faultMs = this.sinceMs;
  }

  /** Starts an incident once each guest in `steadyGuests` is on exactly one host and every running agent is ready. */
  static async begin(fleet: Fleet, title: string, steadyGuests: readonly string[] = fleet.guests): Promise<Incident> {
    await fleet.calm(steadyGuests);
    return new Incident(fleet, title, await fleet.incarnations());
  }

  /** Marks the time of the fault, from which recovery is measured. */
  fault(atMs: number = nowMs()): void {
    this.#faultMs = atMs;
  }

  /** Waits until the fleet is steady, checks the outcome, and prints the measurements. */
  async finish(outcome: Outcome = {}): Promise<Figures> {
    const { guests = this.#fleet.guests, on, withinMs = takeoverBoundMs(this.#fleet) } = outcome;
    const leftMs = Math.max(1_000, this.#faultMs + withinMs - nowMs());
    await this.#fleet.settled(guests, { withinMs: leftMs, ...(on === undefined ? {} : { on }) });
    // A fenced host destroys its guests before it rejoins, so the list of exited processes is complete only then.
    await this.#fleet.calm(guests);
    const record = await this.#fleet.recorder.look(this.sinceMs);
    const figures = this.#figures(record, guests);
    const ended = endsOf(record, this.sinceMs);
    const fenced = await this.#reincarnatedHosts();
    console.log(this.#line(figures, ended, fenced));
    this.#check(figures, outcome);
    this.#checkEnds(ended, fenced, outcome);
    return figures;
  }

  /** Checks that the expected processes exited, and that no others did except on fenced or rebooted hosts. */
  #checkEnds(
    ended: readonly string[],
    fenced: readonly string[],
    { ended: required = [], mayEnd = [] }: Outcome,
  ): void {
    expect(ended, `${this.#title}: hypervisor processes that ended`).toEqual(expect.arrayContaining([...required]));
    const needless = ended.filter((text) => {
      const host = text.split(" ").at(-1) ?? "";
      return !fenced.includes(host) && ![...required, ...mayEnd].includes(text);
    });
    expect(needless, `${this.#title}: destroyed unnecessarily`).toEqual([]);
  }

  /** Returns the hosts whose incarnation has changed, because they were fenced or rebooted. */
  async #reincarnatedHosts(): Promise<readonly string[]> {
    const now = await this.#fleet.incarnations();
    const hosts = this.#fleet.hosts.map(({ name }) => name);
    return hosts.filter((name) => now.get(name) !== this.#incarnations.get(name));
  }

  #figures(record: RunRecord, guests: readonly string[]): Figures {
    const times = guests.map((guest) => timeToExactlyOne(record, guest, this.#faultMs) ?? Number.NaN);
    return { record, overlapMs: overlapMs(record.spans, this.sinceMs), exactlyOneMs: Math.max(0, ...times) };
  }

  #check({ record, overlapMs: overlap }: Figures, { overlapMaxMs = 0, undisturbed = [] }: Outcome): void {
    const overlaps = overlapsOf(record.spans, this.sinceMs);
    if (overlapMaxMs === 0) {
      expect(overlaps, `${this.#title}: two copies at once`).toEqual([]);
      const strays = this.#fleet.diskFaults().filter((fault) => !this.#diskFaults.includes(fault));
      expect(strays, `${this.#title}: writes of another copy, or late ones`).toEqual([]);
    }
    expect(overlap, `${this.#title}: overlap in ms`).toBeLessThanOrEqual(overlapMaxMs);
    const disturbed = undisturbed.flatMap((guest) => disturbancesOf(record, guest, this.sinceMs));
    expect(disturbed, `${this.#title}: guests that paused`).toEqual([]);
  }

  #line(figures: Figures, ended: readonly string[], fenced: readonly string[]): string {
    const { record } = figures;
    const text = [
      `overlap ${figures.overlapMs.toFixed(0)} ms`,
      `exactly one after ${figures.exactlyOneMs.toFixed(0)} ms`,
    ];
    const gaps = handOversOf(record.spans).filter(({ firstMs }) => firstMs >= this.sinceMs);
    if (gaps.length > 0) {
      const closest = Math.min(...gaps.map(({ lastMs, firstMs }) => firstMs - lastMs));
      text.push(
        `${gaps.length} moved, ${closest.toFixed(0)} ms between the last tick on the old host and the first on the new one`,
      );
    }
    const pauses = pausesOf(record.spans, this.sinceMs).map(({ guest, ms }) => `${guest} ${ms.toFixed(0)}`);
    if (pauses.length > 0) text.push(`paused ms: ${pauses.join(", ")}`);
    if (ended.length > 0) text.push(`ended: ${ended.join(", ")}`);
    if (fenced.length > 0) text.push(`fenced or booted: ${fenced.join(", ")}`);
    return `e2e ${this.#fleet.profile.name} | ${this.#title}: ${text.join("; ")}`;
  }
}

/** Returns the suspends and long tick gaps of a guest since `sinceMs`, on the host where it executes now. */
export function disturbancesOf(record: RunRecord, guest: string, sinceMs: number) {
  const here = executingOn(record, guest);
  return [
    ...record.events.filter(({ event }) => event === "suspended"),
    ...pausesOf(record.spans, sinceMs).filter(({ ms }) => ms >= starvedMs),
  ].filter((entry) => entry.guest === guest && here.includes(entry.host));
}

/** Returns `guest on host` for each exited process, except those that never executed, such as behind a disk lock. */
export function endsOf(record: RunRecord, sinceMs: number): readonly string[] {
  const executed = ({ guest, host, openMs, closeMs = record.nowMs }: ProcessLife) => {
    const own = record.spans.filter((span) => span.guest === guest && span.host === host);
    return openMs < sinceMs || own.some(({ fromMs, toMs }) => toMs >= openMs && fromMs <= closeMs);
  };
  const ended = record.processes.filter((lifetime) => (lifetime.closeMs ?? 0) >= sinceMs && executed(lifetime));
  return ended.map(({ guest, host }) => `${guest} on ${host}`).sort();
}

/** Returns the guests that have a hypervisor process on this host, as `guest on host`. */
export async function guestsOn(fleet: Fleet, host: string): Promise<readonly string[]> {
  const record = await fleet.recorder.look();
  return fleet.guests.filter((guest) => presentOn(record, guest).includes(host)).map((guest) => `${guest} on ${host}`);
}
