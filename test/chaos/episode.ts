/** One episode of the campaign: from calm, one to three faults that overlap in time, and calm again. */

import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import {
  executingOn,
  handOversOf,
  type Overlap,
  overlapsOf,
  pausesOf,
  type RunRecord,
  timeToExactlyOne,
} from "../support/fleet/run-record.ts";
import { Conditions } from "./conditions.ts";
import { controlOf } from "./control-guests.ts";
import type { DataChanges } from "./data-changes.ts";
import { type EpisodeInit, type PlannedFault, planEpisode } from "./episode-plan.ts";
import type { FaultScene } from "./fault.ts";
import { superviseLibvirtds } from "./libvirtd-supervisor.ts";
import { whileGuestsMove } from "./moves-meanwhile.ts";
import { type Outage, outagesOf } from "./outages.ts";

/** What an episode came to. */
export interface EpisodeReport {
  readonly number: number;
  readonly plan: string;
  /** When its faults began to count. */
  readonly sinceMs: number;
  readonly overlaps: readonly Overlap[];
  /** Those that were made by hand past libvirt's hook, and that were over as soon as they have to be. */
  readonly overlapsByHand: readonly Overlap[];
  /** From the end of the last fault until every guest was on exactly one host; undefined when that was not within the bound. */
  readonly settledMs: number | undefined;
  /** Guests that moved: from the last sign on the one host to the first on the other. */
  readonly failoversMs: readonly number[];
  /** From a power cut to a guest of that host on another. */
  readonly afterPowerCutMs: readonly number[];
  readonly pausesMs: readonly number[];
  /** Live moves, by libvirt's events. */
  readonly moves: { readonly begun: number; readonly completed: number };
  /** Every pause and every end of a guest, with its cause. */
  readonly outages: readonly Outage[];
  /** Why this episode is a failure; empty when it is none. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
}

/** Carries out one episode, on a fleet that is calm. */
export async function runEpisode(fleet: Fleet, init: EpisodeInit, data?: DataChanges): Promise<EpisodeReport> {
  const { number, boundMs } = init;
  const { plan, choice } = planEpisode(fleet, init, await busiestFirst(fleet));
  const before = await fleet.incarnations();
  const problems: string[] = [];
  const notes: string[] = [];
  const planned = plan.map(describePlanned);
  if (data !== undefined)
    await withoutError(problems, async () => planned.unshift(await data.begin(init, plan[0]?.host)));
  const strayBefore = fleet.diskFaults();
  const sinceMs = nowMs();
  const note = (text: string) => notes.push(`${(nowMs() - sinceMs).toFixed(0)} ms ${text}`);
  const conditions = new Conditions(fleet);
  const powerCuts = new Map<string, number>();
  const handActs: HandAct[] = [];
  const sceneOf = ({ host }: PlannedFault): FaultScene => {
    const pastHook = (guest: string) => handActs.push({ guest, host: host.name, atMs: nowMs() });
    return { fleet, host, choice, note, pastHook, restartAgent: (each) => conditions.restartAgent(each) };
  };
  const faults = Promise.all(
    plan.map((each) => withoutError(problems, () => stage(each, sceneOf(each), powerCuts, conditions))),
  );
  const supervisor = superviseLibvirtds(fleet, faults, note);
  if (init.moves) await withoutError(problems, () => whileGuestsMove(fleet, faults, init, note));
  await faults;
  if (data !== undefined) await withoutError(problems, () => data.end());
  const healedMs = nowMs();
  problems.push(...(await reviveDaemons(fleet)));
  const settled = await withoutError(problems, () =>
    fleet.settled(fleet.guests, { withinMs: boundMs, steadyMs: 1_000 }),
  );
  // A host that was fenced clears away before it begins anew; and the next episode begins with all hosts back.
  problems.push(...(await reviveDaemons(fleet)));
  const calm = await withoutError(problems, () => fleet.calm(fleet.guests, boundMs));
  await withoutError(problems, () => supervisor.stop());
  const now = calm ? await fleet.incarnations() : before;
  const fenced = fleet.hosts.map(({ name }) => name).filter((name) => now.get(name) !== before.get(name));
  const record = await fleet.recorder.look(sinceMs);
  const figures = figuresOf({ record, powerCuts, handActs, handMaxMs: fleet.profile.stopMs, sinceMs });
  const outages = outagesOf({ record, sinceMs, profile: fleet.profile, conditions: conditions.end(), fenced });
  problems.push(
    ...figures.overlaps.map((o) => `OVERLAP ${o.guest} on ${o.hosts.join(" and ")}: ${o.ms.toFixed(1)} ms`),
  );
  // A copy that an operator's hand let execute past the hook has written.
  const isByHand = (fault: string) => handActs.some(({ guest }) => fault.startsWith(`${guest}: `));
  const strays = fleet.diskFaults().filter((fault) => !strayBefore.includes(fault) && !isByHand(fault));
  problems.push(...strays.map((fault) => `WRITE ${fault}`));
  if (data !== undefined && calm) {
    const lost = await data.faults().catch((error: unknown) => [String(error)]);
    problems.push(...lost.filter((fault) => !isByHand(fault)).map((fault) => `DATA ${fault}`));
  }
  for (const { kind, what, atMs, cause } of outages) {
    const text = `${(atMs - sinceMs).toFixed(0)} ms ${kind} of ${what}`;
    if (cause === undefined) problems.push(`OUTAGE ${text}, without a cause`);
    else notes.push(`${text}: ${cause}`);
  }
  notes.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  const times = fleet.guests.map((guest) => timeToExactlyOne(record, guest, healedMs));
  const isEach = times.every((time) => time !== undefined);
  const settledMs = settled && calm && isEach ? Math.max(0, ...times) : undefined;
  if (settled && calm && !isEach) problems.push(`not on exactly one host after calm:\n${fleet.describe(record)}`);
  return { number, plan: planned.join(" + "), sinceMs, settledMs, ...figures, outages, problems, notes };
}

async function busiestFirst(fleet: Fleet): Promise<readonly FleetHost[]> {
  const record = await fleet.recorder.look(nowMs());
  const load = ({ name }: FleetHost) =>
    fleet.guests.filter((guest) => executingOn(record, guest).includes(name)).length;
  return [...fleet.hosts].sort((a, b) => load(b) - load(a) || (a.name < b.name ? -1 : 1));
}

async function stage(
  planned: PlannedFault,
  scene: FaultScene,
  powerCuts: Map<string, number>,
  conditions: Conditions,
): Promise<void> {
  const { fault, host, afterMs, lastsMs } = planned;
  await scene.fleet.pass(afterMs);
  scene.note(`${host.name}: ${fault.name}`);
  if (fault.touches === "power") powerCuts.set(host.name, nowMs());
  await conditions.during(host, fault, async () => {
    await fault.begin(scene);
    await scene.fleet.pass(lastsMs);
    await fault.end(scene);
  });
  scene.note(`${host.name}: ${fault.name} is over`);
}

function figuresOf(
  scene: Scene,
): Omit<EpisodeReport, "number" | "plan" | "sinceMs" | "settledMs" | "outages" | "problems" | "notes"> {
  const { record, sinceMs, powerCuts } = scene;
  const moves = handOversOf(record.spans).filter(({ firstMs }) => firstMs >= sinceMs);
  const overlaps = overlapsOf(record.spans, sinceMs);
  const migrated = (name: string) =>
    record.events.filter(({ event, detail }) => event === name && detail === "migrated");
  return {
    moves: { begun: migrated("started").length, completed: migrated("stopped").length },
    overlaps: overlaps.filter((overlap) => !isByHand(overlap, scene)),
    overlapsByHand: overlaps.filter((overlap) => isByHand(overlap, scene)),
    failoversMs: moves.map(({ lastMs, firstMs }) => firstMs - lastMs),
    afterPowerCutMs: moves.flatMap(({ from, firstMs }) => {
      const cutMs = powerCuts.get(from);
      return cutMs === undefined || cutMs > firstMs ? [] : [firstMs - cutMs];
    }),
    pausesMs: pausesOf(record.spans, sinceMs)
      .filter(({ guest, host }) => guest !== controlOf(host))
      .map(({ ms }) => ms),
  };
}

function describePlanned({ fault, host, afterMs, lastsMs }: PlannedFault): string {
  return `${fault.name} ${host.name} at ${(afterMs / 1000).toFixed(1)} s for ${(lastsMs / 1000).toFixed(1)} s`;
}

/** A daemon that ended by itself is a fault of Berth's; an init system would start it again, and so does this. */
async function reviveDaemons(fleet: Fleet): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const host of fleet.hosts) {
    for (const daemon of ["dead-man", "agent"] as const) {
      if (host.daemon(daemon).running) continue;
      problems.push(`the ${daemon} of ${host.name} ended by itself: ${host.daemon(daemon).log().slice(-500)}`);
      await host.start(daemon);
    }
  }
  return problems;
}

async function withoutError(problems: string[], run: () => Promise<unknown>): Promise<boolean> {
  try {
    await run();
    return true;
  } catch (error) {
    problems.push(error instanceof Error ? error.message : String(error));
    return false;
  }
}

/** A guest that was made to execute by hand on a host. */
interface HandAct {
  readonly guest: string;
  readonly host: string;
  readonly atMs: number;
}

interface Scene {
  readonly record: RunRecord;
  readonly powerCuts: ReadonlyMap<string, number>;
  readonly handActs: readonly HandAct[];
  /** K: within this time the dead-man has suspended or killed what it finds executing without a lease. */
  readonly handMaxMs: number;
  readonly sinceMs: number;
}

/** The one overlap that a person can cause: it begins with the act, on its host, and is over within K. */
function isByHand({ guest, hosts, fromMs, ms }: Overlap, { handActs, handMaxMs }: Scene): boolean {
  return handActs.some((act) => {
    return act.guest === guest && hosts.includes(act.host) && fromMs >= act.atMs && fromMs + ms <= act.atMs + handMaxMs;
  });
}
