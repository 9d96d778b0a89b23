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
import { whileGuestsMove } from "./concurrent-migrations.ts";
import { Conditions } from "./conditions.ts";
import { controlOf } from "./control-guests.ts";
import type { DataChanges } from "./data-changes.ts";
import { type EpisodeInit, type PlannedFault, planEpisode } from "./episode-plan.ts";
import type { FaultContext } from "./fault.ts";
import { superviseLibvirtds } from "./libvirtd-supervisor.ts";
import { type Outage, outagesOf } from "./outages.ts";
import type { WatchdogResets } from "./watchdog-resets.ts";

/** Policy confines this guest to h1, so it needs no lease. */
export const pinnedGuest = "pinned";

export interface EpisodeReport {
  readonly number: number;
  readonly plan: string;
  /** Start of the period in which faults were injected and outages are counted. */
  readonly sinceMs: number;
  readonly overlaps: readonly Overlap[];
  /** Overlaps that a manual action caused by bypassing the libvirt hook, and that ended within the allowed time. */
  readonly manualOverlaps: readonly Overlap[];
  /** Time from the end of the last fault until each guest was on exactly one host. Undefined beyond the bound. */
  readonly settledMs: number | undefined;
  /** For each change of host, the time from the guest's last tick on the old host to its first on the new one. */
  readonly failoversMs: readonly number[];
  /** Times from a power cut until a guest of that host executed on another. */
  readonly afterPowerCutMs: readonly number[];
  readonly pausesMs: readonly number[];
  /** Numbers of live migrations, counted from libvirt's events. */
  readonly moves: { readonly begun: number; readonly completed: number };
  readonly outages: readonly Outage[];
  readonly problems: readonly string[];
  readonly notes: readonly string[];
}

/** Runs one episode. The fleet must be steady. */
export async function runEpisode(
  fleet: Fleet,
  init: EpisodeInit,
  resets: WatchdogResets,
  data?: DataChanges,
): Promise<EpisodeReport> {
  const { number, boundMs } = init;
  const { plan, choice } = planEpisode(fleet, init, await busiestFirst(fleet));
  const before = await fleet.incarnations();
  const problems: string[] = [];
  const notes: string[] = [];
  const planned = plan.map(describePlanned);
  if (data !== undefined)
    await collectError(problems, async () => planned.unshift(await data.begin(init, plan[0]?.host)));
  const pinned = (await collectError(problems, () => awaitPin(fleet, boundMs))) ? [pinnedGuest] : [];
  const strayBefore = fleet.diskFaults();
  const sinceMs = nowMs();
  const note = (text: string) => notes.push(`${(nowMs() - sinceMs).toFixed(0)} ms ${text}`);
  const conditions = new Conditions(fleet);
  const powerCuts = new Map<string, number>();
  const manualActions: ManualAction[] = [];
  const contextOf = ({ host }: PlannedFault): FaultContext => {
    const pastHook = (guest: string) => manualActions.push({ guest, host: host.name, atMs: nowMs() });
    return {
      fleet,
      host,
      choice,
      note,
      recordHookBypass: pastHook,
      restartAgent: (each) => conditions.restartAgent(each),
    };
  };
  const faults = Promise.all(
    plan.map((each) => collectError(problems, () => injectFault(each, contextOf(each), powerCuts, conditions))),
  );
  const supervisor = superviseLibvirtds(fleet, faults, note);
  if (init.moves) await collectError(problems, () => whileGuestsMove(fleet, faults, init, note));
  await faults;
  const awaitReboots = () =>
    collectError(problems, async () => {
      for (const { host, atMs } of await resets.take())
        notes.push(`${(atMs - sinceMs).toFixed(0)} ms the watchdog device resets ${host}`);
    });
  await awaitReboots();
  if (data !== undefined) await collectError(problems, () => data.end());
  const healedMs = nowMs();
  problems.push(...(await restartExitedDaemons(fleet)));
  const settled = await collectError(problems, () =>
    fleet.settled(fleet.guests, { withinMs: boundMs, steadyMs: 1_000 }),
  );
  await awaitReboots();
  // A fenced host cleans up before it rejoins, and the next episode needs all hosts back.
  problems.push(...(await restartExitedDaemons(fleet)));
  const isSteady = await collectError(problems, () => fleet.calm(fleet.guests, boundMs));
  await collectError(problems, () => supervisor.stop());
  const now = isSteady ? await fleet.incarnations() : before;
  const fenced = fleet.hosts.map(({ name }) => name).filter((name) => now.get(name) !== before.get(name));
  const record = await fleet.recorder.look(sinceMs);
  const figures = figuresOf({ record, powerCuts, manualActions, stopMs: fleet.profile.stopMs, sinceMs });
  const expired = conditions.expiredHosts();
  const outages = outagesOf({
    record,
    sinceMs,
    profile: fleet.profile,
    conditions: conditions.end(),
    fenced,
    expired,
    pinned,
  });
  problems.push(
    ...figures.overlaps.map((o) => `OVERLAP ${o.guest} on ${o.hosts.join(" and ")}: ${o.ms.toFixed(1)} ms`),
  );
  // Stray writes are expected from a copy that was started manually, bypassing the hook.
  const isManual = (fault: string) => manualActions.some(({ guest }) => fault.startsWith(`${guest}: `));
  const strays = fleet.diskFaults().filter((fault) => !strayBefore.includes(fault) && !isManual(fault));
  problems.push(...strays.map((fault) => `WRITE ${fault}`));
  if (data !== undefined && isSteady) {
    const lost = await data.faults().catch((error: unknown) => [String(error)]);
    problems.push(...lost.filter((fault) => !isManual(fault)).map((fault) => `DATA ${fault}`));
  }
  for (const { kind, what, atMs, cause } of outages) {
    const text = `${(atMs - sinceMs).toFixed(0)} ms ${kind} of ${what}`;
    if (cause === undefined) problems.push(`OUTAGE ${text}, without a cause`);
    else notes.push(`${text}: ${cause}`);
  }
  notes.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  const times = fleet.guests.map((guest) => timeToExactlyOne(record, guest, healedMs));
  const isEach = times.every((time) => time !== undefined);
  const settledMs = settled && isSteady && isEach ? Math.max(0, ...times) : undefined;
  if (settled && isSteady && !isEach)
    problems.push(`not on exactly one host although the fleet is steady:\n${fleet.describe(record)}`);
  return { number, plan: planned.join(" + "), sinceMs, settledMs, ...figures, outages, problems, notes };
}

async function awaitPin(fleet: Fleet, withinMs: number): Promise<void> {
  const isPinned = async () => {
    const { guests } = (await fleet.host("h1").snapshot()).claims;
    return guests.some(({ guest, pinnedTo }) => guest === pinnedGuest && pinnedTo === "h1");
  };
  await fleet.until(`${pinnedGuest} has its pin`, isPinned, { withinMs, sinceMs: nowMs(), everyMs: 250 });
}

async function busiestFirst(fleet: Fleet): Promise<readonly FleetHost[]> {
  const record = await fleet.recorder.look(nowMs());
  const load = ({ name }: FleetHost) =>
    fleet.guests.filter((guest) => executingOn(record, guest).includes(name)).length;
  return [...fleet.hosts].sort((a, b) => load(b) - load(a) || (a.name < b.name ? -1 : 1));
}

async function injectFault(
  planned: PlannedFault,
  context: FaultContext,
  powerCuts: Map<string, number>,
  conditions: Conditions,
): Promise<void> {
  const { fault, host, afterMs, lastsMs } = planned;
  await context.fleet.pass(afterMs);
  context.note(`${host.name}: ${fault.name}`);
  if (fault.touches === "power") powerCuts.set(host.name, nowMs());
  await conditions.during(host, fault, async () => {
    await fault.begin(context);
    await context.fleet.pass(lastsMs);
    await fault.end(context);
  });
  context.note(`${host.name}: ${fault.name} is over`);
}

function figuresOf(
  context: EpisodeObservation,
): Omit<EpisodeReport, "number" | "plan" | "sinceMs" | "settledMs" | "outages" | "problems" | "notes"> {
  const { record, sinceMs, powerCuts } = context;
  const moves = handOversOf(record.spans).filter(({ firstMs }) => firstMs >= sinceMs);
  const overlaps = overlapsOf(record.spans, sinceMs);
  const migrated = (name: string) =>
    record.events.filter(({ event, detail }) => event === name && detail === "migrated");
  return {
    moves: { begun: migrated("started").length, completed: migrated("stopped").length },
    overlaps: overlaps.filter((overlap) => !isManual(overlap, context)),
    manualOverlaps: overlaps.filter((overlap) => isManual(overlap, context)),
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

/** Restarts daemons that exited unexpectedly, as an init system would, and reports each exit as a problem. */
async function restartExitedDaemons(fleet: Fleet): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const host of fleet.hosts) {
    for (const daemon of ["dead-man", "agent"] as const) {
      if (host.daemon(daemon).running) continue;
      problems.push(`the ${daemon} of ${host.name} exited unexpectedly: ${host.daemon(daemon).log().slice(-500)}`);
      await host.start(daemon);
    }
  }
  return problems;
}

async function collectError(problems: string[], run: () => Promise<unknown>): Promise<boolean> {
  try {
    await run();
    return true;
  } catch (error) {
    problems.push(error instanceof Error ? error.message : String(error));
    return false;
  }
}

interface ManualAction {
  readonly guest: string;
  readonly host: string;
  readonly atMs: number;
}

interface EpisodeObservation {
  readonly record: RunRecord;
  readonly powerCuts: ReadonlyMap<string, number>;
  readonly manualActions: readonly ManualAction[];
  /** The protocol's K: the time within which the dead-man suspends or kills a guest that executes without a lease. */
  readonly stopMs: number;
  readonly sinceMs: number;
}

/** A manual action explains an overlap of its guest and host that begins after the action and ends within K of it. */
function isManual({ guest, hosts, fromMs, ms }: Overlap, { manualActions, stopMs }: EpisodeObservation): boolean {
  return manualActions.some((action) => {
    return (
      action.guest === guest &&
      hosts.includes(action.host) &&
      fromMs >= action.atMs &&
      fromMs + ms <= action.atMs + stopMs
    );
  });
}
