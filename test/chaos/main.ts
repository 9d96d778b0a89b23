/**
 * A campaign of faults on real hosts: private libvirtds with real guests, agents and dead-men as processes, and a recorder
 * that sees every guest execute. Ends with status 1 when two copies executed at once, when a guest was not on exactly one
 * host in time, when a guest was paused or ended without a cause, or when a boot did not continue from the last write.
 * Slow state disks come from a preloaded library, hung mounts from FUSE without a server, and CPU and memory pressure from cgroup v1.
 *
 *     npm run chaos -- --minutes 30 --seed 7
 *     npm run chaos -- --moves                             guests move live while the faults strike
 *     npm run chaos -- --data                              snapshots, disk moves, stale copies and unlike hosts come first
 *     npm run chaos -- --episodes 100 --fleets 2           two fleets share the episodes
 *     npm run chaos -- --verbose                           prints each pause and end with its cause
 *     npm run chaos -- --bound-seconds 120                 time allowed for a guest to recover
 *     npm run chaos -- --seed 7 --from 12 --episodes 1     one episode again
 */

import { copyFileSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { grantMs, profiles } from "@berth/claims";
import { Fleet } from "../support/fleet/fleet.ts";
import { launcher } from "../support/fleet/fleet-host.ts";
import { withBallast } from "../support/fleet/moving-guests.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { controlOf, startControl } from "./control-guests.ts";
import { DataChanges, makeMedium, withData } from "./data-changes.ts";
import { type EpisodeReport, runEpisode } from "./episode.ts";
import { missingForResourceFaults, preparePolicyMount } from "./resource-faults.ts";
import { buildSlowDisk } from "./slow-disk.ts";
import { tally } from "./tally.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string" },
    fleets: { type: "string", default: "1" },
    verbose: { type: "boolean", default: false },
    seed: { type: "string", default: "1" },
    hosts: { type: "string", default: "3" },
    guests: { type: "string", default: "4" },
    profile: { type: "string", default: "fast" },
    from: { type: "string", default: "0" },
    episodes: { type: "string" },
    // The wall clock belongs to the whole machine, so it is set only where the command line says so.
    clock: { type: "boolean", default: false },
    moves: { type: "boolean", default: false },
    data: { type: "boolean", default: false },
    "bound-seconds": { type: "string", default: "60" },
  },
});
const [seed = 1, hosts = 3, from = 0] = [values.seed, values.hosts, values.from].map(Number);
const minutes = Number(values.minutes ?? (values.episodes === undefined ? 30 : Number.POSITIVE_INFINITY));
const profile = values.profile === "lan" ? "lan" : "fast";
const last = values.episodes === undefined ? Number.POSITIVE_INFINITY : from + Number(values.episodes);
const boundMs = Number(values["bound-seconds"]) * 1000;
// The last one may run only where a class holds, which every host has until a fault takes it away.
const guests = Array.from({ length: Number(values.guests) }, (_, index) => ({
  name: `g${index + 1}`,
  host: index + 1 === Number(values.guests) ? "web" : "any",
  // On half of the disks a lock keeps a second copy out; on the others only Berth does.
  disk: index % 2 === 0 ? ("locked" as const) : ("unlocked" as const),
  ...(values.moves && { edit: withBallast }),
})).map((guest) => (values.data ? withData(guest) : guest));

const reports: EpisodeReport[] = [];
const windowsMs: number[] = [];
const running = new Set<Fleet>();
const startedMs = nowMs();
let next = from;
let lagMaxMs = 0;
let isInterrupted = false;
process.on("SIGINT", interrupt);
console.log(
  `chaos: seed ${seed}, ${hosts} hosts, ${guests.length} guests, profile ${profile} (D_A ${grantMs(profiles[profile])} ms)`,
);
for (const path of missingForResourceFaults()) console.log(`there is no ${path}: faults that need it are not drawn`);
await Promise.all(Array.from({ length: Number(values.fleets) }, runFleets));
if (!isInterrupted) await finish();

/** The terminal sends the signal to the hosts too, so whatever fails from now on says nothing about Berth. */
function interrupt(): void {
  if (isInterrupted) return;
  isInterrupted = true;
  process.on("uncaughtException", () => {});
  console.log("interrupted; episodes under way do not count");
  void finish();
}

function hasMore(): boolean {
  return !isInterrupted && next < last && nowMs() < startedMs + minutes * 60_000;
}

/** A fleet that did not become calm is replaced, because the next episode would not begin where its plan says. */
async function runFleets(): Promise<void> {
  while (hasMore()) {
    const later = Array.from({ length: hosts }, (_, index) => controlOf(`h${index + 1}`));
    await using fleet = await Fleet.start({ hosts, profile, guests, later, prepare, berth: false });
    running.add(fleet);
    const library = buildSlowDisk(fleet.folder);
    // The priorities of the units in deploy/systemd.
    for (const host of fleet.hosts)
      host.wrapperOf = (daemon) => ["nice", "-n", daemon === "agent" ? "-10" : "-20", "env", `LD_PRELOAD=${library}`];
    await Promise.all(fleet.hosts.map(startControl));
    await fleet.startBerth();
    await fleet.calm(fleet.guests, 120_000);
    const data = values.data ? new DataChanges(fleet) : undefined;
    while (hasMore() && (await runAndReport(fleet, next++, data)));
    running.delete(fleet);
  }
}

/** @returns whether the fleet is calm again */
async function runAndReport(fleet: Fleet, number: number, data: DataChanges | undefined): Promise<boolean> {
  const beganMs = nowMs();
  const report = await runEpisode(fleet, { seed, number, boundMs, clock: values.clock, moves: values.moves }, data);
  if (isInterrupted) return false;
  reports.push(report);
  windowsMs.push(...(data?.windowsMs.splice(0) ?? []));
  lagMaxMs = Math.max(lagMaxMs, (await fleet.recorder.look(nowMs())).lagMaxMs);
  const { plan, settledMs, notes, problems } = report;
  const settled = settledMs === undefined ? "NOT SETTLED" : `calm after ${settledMs.toFixed(0)} ms`;
  const lines = [`${number} (${((nowMs() - beganMs) / 1000).toFixed(0)} s): ${plan}: ${settled}`];
  if (problems.length > 0 || values.verbose) lines.push(...notes);
  if (problems.length > 0) {
    const options = `--profile ${profile} --hosts ${hosts} --guests ${guests.length}${values.moves ? " --moves" : ""}${values.data ? " --data" : ""}`;
    lines.push(
      ...problems.map((problem) => `PROBLEM ${problem}`),
      `again: npm run chaos -- --seed ${seed} --from ${number} --episodes 1 ${options}`,
      `it began at ${new Date(Date.now() - (nowMs() - report.sinceMs)).toISOString()}; logs are kept in ${await keepLogs(fleet)}`,
    );
  }
  console.log(lines.join("\n  "));
  return settledMs !== undefined;
}

function prepare(all: Fleet["hosts"]): void {
  for (const host of all) {
    host.setClass("web", true);
    preparePolicyMount(host);
    if (values.data) for (const { name } of guests) makeMedium(host, name);
  }
}

/** What the daemons said, and why each guest is where it is: the fleet's folder goes with the fleet. */
async function keepLogs(fleet: Fleet): Promise<string> {
  const kept = mkdtempSync(join(tmpdir(), `berth-chaos-${seed}-`));
  for (const host of fleet.hosts.filter(({ isUp }) => isUp)) {
    for (const daemon of ["agent", "dead-man"])
      copyFileSync(join(fleet.folder, host.name, `${daemon}.log`), join(kept, `${host.name}-${daemon}.log`));
    const guests = await host.libvirtd.virsh("list", "--all").catch(String);
    const why = fleet.guests.map((guest) => {
      return host.libvirtd.run(launcher, "explain", guest).then(({ stdout }) => stdout, String);
    });
    writeFileSync(join(kept, `${host.name}-guests`), [guests, ...(await Promise.all(why))].join("\n\n"));
  }
  return kept;
}

async function finish(): Promise<never> {
  for (const line of tally(reports, windowsMs)) console.log(line);
  console.log(`recorder: at most ${lagMaxMs.toFixed(0)} ms late; a sign of life every 20 ms`);
  console.log(`${((nowMs() - startedMs) / 60_000).toFixed(1)} minutes`);
  process.exitCode = reports.some(({ problems }) => problems.length > 0) ? 1 : isInterrupted ? 130 : 0;
  await Promise.allSettled([...running].map((fleet) => fleet.stop()));
  process.exit();
}
