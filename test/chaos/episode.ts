/** One episode of the campaign: from calm, one to three faults that overlap in time, and calm again. */

import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import {
  executingOn,
  handOversOf,
  type Overlap,
  overlapsOf,
  type ProcessLife,
  pausesOf,
  type RunRecord,
  timeToExactlyOne,
} from "../support/fleet/run-record.ts";
import type { DataChanges } from "./data-changes.ts";
import { type EpisodeInit, type PlannedFault, planEpisode } from "./episode-plan.ts";
import type { FaultScene } from "./fault.ts";
import { whileGuestsMove } from "./moves-meanwhile.ts";

/** What an episode came to. */
export interface EpisodeReport {
  readonly number: number;
  readonly plan: string;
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
  /** Hypervisor processes that ended, and why that was right. */
  readonly ended: readonly { readonly what: string; readonly why: string }[];
  /** Why this episode is a failure; empty when it is none. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
}

/** Carries out one episode, on a fleet that is calm. */
export async function runEpisode(fleet: Fleet, init: EpisodeInit, data?: DataChanges): Promise<EpisodeReport> {
  const { number, boundMs } = init;
  const { plan, choice } = planEpisode(fleet, init, await busiestFirst(fleet));
  const before = await fleet.incarnations();
  const said = fleet.hosts.map((host) => host.deadManLog().length);
  const problems: string[] = [];
  const notes: string[] = [];
  const planned = plan.map(describePlanned);
  if (data !== undefined)
    await withoutError(problems, async () => planned.unshift(await data.begin(init, plan[0]?.host)));
  const strayBefore = fleet.diskFaults();
  const sinceMs = nowMs();
  const note = (text: string) => notes.push(`${(nowMs() - sinceMs).toFixed(0)} ms ${text}`);
  const powerCuts = new Map<string, number>();
  const handActs: HandAct[] = [];
  const sceneOf = ({ host }: PlannedFault): FaultScene => {
    const pastHook = (guest: string) => handActs.push({ guest, host: host.name, atMs: nowMs() });
    return { fleet, host, choice, note, pastHook };
  };
  const faults = Promise.all(plan.map((each) => withoutError(problems, () => stage(each, sceneOf(each), powerCuts))));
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
  const now = calm ? await fleet.incarnations() : before;
  const fenced = fleet.hosts.map(({ name }) => name).filter((name) => now.get(name) !== before.get(name));
  const record = await fleet.recorder.look(sinceMs);
  const killed = killedByDeadMen(fleet, said);
  const figures = figuresOf({
    record,
    plan,
    powerCuts,
    handActs,
    handMaxMs: fleet.profile.stopMs,
    sinceMs,
    fenced,
    killed,
  });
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
  problems.push(
    ...figures.ended.filter(({ why }) => why === unexplained).map(({ what }) => `${what} ended without need`),
  );
  const times = fleet.guests.map((guest) => timeToExactlyOne(record, guest, healedMs));
  const isEach = times.every((time) => time !== undefined);
  const settledMs = settled && calm && isEach ? Math.max(0, ...times) : undefined;
  if (settled && calm && !isEach) problems.push(`not on exactly one host after calm:\n${fleet.describe(record)}`);
  return { number, plan: planned.join(" + "), settledMs, ...figures, problems, notes };
}

/** `guest on host` for every kill that a dead-man told of, from these lengths of their logs on. */
function killedByDeadMen(fleet: Fleet, said: readonly number[]): readonly string[] {
  return fleet.hosts.flatMap((host, index) => {
    const news = host.deadManLog().slice(said[index]);
    return [...news.matchAll(/ KILLED (\S+):/g)].map(([, guest]) => `${guest} on ${host.name}`);
  });
}

async function busiestFirst(fleet: Fleet): Promise<readonly FleetHost[]> {
  const record = await fleet.recorder.look(nowMs());
  const load = ({ name }: FleetHost) =>
    fleet.guests.filter((guest) => executingOn(record, guest).includes(name)).length;
  return [...fleet.hosts].sort((a, b) => load(b) - load(a) || (a.name < b.name ? -1 : 1));
}

async function stage(planned: PlannedFault, scene: FaultScene, powerCuts: Map<string, number>): Promise<void> {
  const { fault, host, afterMs, lastsMs } = planned;
  await scene.fleet.pass(afterMs);
  scene.note(`${host.name}: ${fault.name}`);
  if (fault.touches === "power") powerCuts.set(host.name, nowMs());
  await fault.begin(scene);
  await scene.fleet.pass(lastsMs);
  await fault.end(scene);
  scene.note(`${host.name}: ${fault.name} is over`);
}

function figuresOf(scene: Scene): Omit<EpisodeReport, "number" | "plan" | "settledMs" | "problems" | "notes"> {
  const { record, sinceMs, powerCuts } = scene;
  const moves = handOversOf(record.spans).filter(({ firstMs }) => firstMs >= sinceMs);
  const overlaps = overlapsOf(record.spans, sinceMs);
  const migrated = (name: string) =>
    record.events.filter(({ event, detail }) => event === name && detail === "migrated");
  return {
    moves: { begun: migrated("started").length, completed: migrated("stopped").length },
    overlaps: overlaps.filter((overlap) => !isByHand(overlap, scene)),
    overlapsByHand: overlaps.filter((overlap) => isByHand(overlap, scene)),
    ended: record.processes.flatMap((life) => endOf(life, scene)),
    failoversMs: moves.map(({ lastMs, firstMs }) => firstMs - lastMs),
    afterPowerCutMs: moves.flatMap(({ from, firstMs }) => {
      const cutMs = powerCuts.get(from);
      return cutMs === undefined || cutMs > firstMs ? [] : [firstMs - cutMs];
    }),
    pausesMs: pausesOf(record.spans, sinceMs).map(({ ms }) => ms),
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

const unexplained = "UNEXPLAINED";

/** A guest that was made to execute by hand on a host. */
interface HandAct {
  readonly guest: string;
  readonly host: string;
  readonly atMs: number;
}

interface Scene {
  readonly record: RunRecord;
  readonly plan: readonly PlannedFault[];
  readonly powerCuts: ReadonlyMap<string, number>;
  readonly handActs: readonly HandAct[];
  /** K: within this time the dead-man has suspended or killed what it finds executing without a lease. */
  readonly handMaxMs: number;
  readonly sinceMs: number;
  /** Hosts that began another incarnation: nothing of the earlier one may run on. */
  readonly fenced: readonly string[];
  /** `guest on host` where a dead-man could not make sure in time that the guest was suspended, and killed it. */
  readonly killed: readonly string[];
}

/** The one overlap that a person can cause: it begins with the act, on its host, and is over within K. */
function isByHand({ guest, hosts, fromMs, ms }: Overlap, { handActs, handMaxMs }: Scene): boolean {
  return handActs.some((act) => {
    return act.guest === guest && hosts.includes(act.host) && fromMs >= act.atMs && fromMs + ms <= act.atMs + handMaxMs;
  });
}

/** Why a hypervisor process ended: its host lost power, its guest moved away, or it could not be suspended and was killed. */
function endOf(life: ProcessLife, scene: Scene): readonly { what: string; why: string }[] {
  const { guest, host, openMs, closeMs } = life;
  if (closeMs === undefined || closeMs < scene.sinceMs) return [];
  const what = `${guest} on ${host}`;
  const cutMs = scene.powerCuts.get(host);
  if (cutMs !== undefined && closeMs >= cutMs && closeMs < cutMs + 1_000) return [{ what, why: "power cut" }];
  const own = scene.record.spans.filter((span) => span.guest === guest);
  const lived = own.some((span) => span.host === host && span.toMs >= openMs && span.fromMs <= closeMs);
  if (!lived) return [{ what, why: "never executed" }];
  if (own.some((span) => span.host !== host && span.toMs >= openMs)) return [{ what, why: "the guest is elsewhere" }];
  if (scene.killed.includes(what)) return [{ what, why: "killed by the dead-man: not suspended in time" }];
  if (scene.fenced.includes(host)) return [{ what, why: "its host was fenced" }];
  if (scene.plan.some(({ fault }) => fault.touches === "policy")) return [{ what, why: "policy" }];
  return [{ what, why: unexplained }];
}
