/**
 * The chaos test. It injects faults into private hosts with real guests, agents and dead-man processes, while a
 * recorder observes where each guest executes. It exits with status 1 if two copies of a guest executed at once, a
 * guest was not on exactly one host in time, a guest was paused or terminated without a cause, or a boot did not
 * continue from the last write.
 *
 * Slow state disks are simulated with a preloaded library, hung mounts with a FUSE mount that has no server, and CPU
 * and memory pressure with cgroup v1.
 */

import { copyFileSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { grantMs, profiles } from "@berth/claims";
import { exitOnHelp } from "../repo/script-help.ts";
import { Fleet } from "../support/fleet/fleet.ts";
import { launcher } from "../support/fleet/fleet-host.ts";
import { withBallast } from "../support/fleet/moving-guests.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { controlOf, startControl } from "./control-guests.ts";
import { DataChanges, makeMedium, withData } from "./data-changes.ts";
import { type EpisodeReport, pinnedGuest, runEpisode } from "./episode.ts";
import { profileNames, recoveryMs } from "./profiles.ts";
import { missingForResourceFaults, preparePolicyMount } from "./resource-faults.ts";
import { buildSlowDisk } from "./slow-disk.ts";
import { tally } from "./tally.ts";
import { WatchdogResets } from "./watchdog-resets.ts";

exitOnHelp(`Usage: npm run chaos -- [OPTIONS]
Injects random faults into private hosts with real guests, and exits with 1 if a guarantee is broken.
  --minutes N        how long to run (default: 30, or no limit with --episodes)
  --seed N           the seed of the faults (default: 1)
  --episodes N       the number of episodes
  --from N           the first episode; --seed 7 --from 12 --episodes 1 repeats one
  --fleets N         split the episodes between this many fleets
  --hosts N          the hosts of a fleet (default: 3)
  --guests N         its guests (default: 4). A further one is pinned to h1
  --profile NAME     fast (the default), lan, lan-guarded, lan-watchdog, standard or wan. Faults and deadlines scale with
                     it. The last four give each host a simulated watchdog device, which reboots it when it expires
  --moves            migrate guests during the faults
  --data             first make snapshots, disk moves, stale copies and hosts that lack an image
  --clock            add faults that set the wall clock of the whole machine
  --bound-seconds N  the time allowed for a guest to recover, which otherwise follows from the profile
  --verbose          print each pause and termination with its cause`);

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
    // Clock faults are opt-in, because they set the wall clock of the whole machine.
    clock: { type: "boolean", default: false },
    moves: { type: "boolean", default: false },
    data: { type: "boolean", default: false },
    "bound-seconds": { type: "string" },
  },
});
const [seed = 1, hosts = 3, from = 0] = [values.seed, values.hosts, values.from].map(Number);
const minutes = Number(values.minutes ?? (values.episodes === undefined ? 30 : Number.POSITIVE_INFINITY));
const profile = profileNames.find((name) => name === values.profile) ?? refuseProfile();
const last = values.episodes === undefined ? Number.POSITIVE_INFINITY : from + Number(values.episodes);
const boundMs =
  values["bound-seconds"] === undefined ? recoveryMs(profiles[profile]) : Number(values["bound-seconds"]) * 1000;
// The last guest requires the class `web`, which every host has until a fault removes it.
const guests = Array.from({ length: Number(values.guests) }, (_, index) => ({
  name: `g${index + 1}`,
  host: index + 1 === Number(values.guests) ? "web" : "any",
  // Half of the disks have a lock that prevents a second copy. The others rely on Berth alone.
  disk: index % 2 === 0 ? ("locked" as const) : ("unlocked" as const),
  ...(values.moves && { edit: withBallast }),
})).map((guest) => (values.data ? withData(guest) : guest));
const pinned = { name: pinnedGuest, host: "h1", disk: "unlocked" } as const;
const promises = [...guests, values.data ? withData(pinned) : pinned];

const reports: EpisodeReport[] = [];
const windowsMs: number[] = [];
const running = new Set<Fleet>();
const startedMs = nowMs();
let next = from;
let lagMaxMs = 0;
let isInterrupted = false;
process.on("SIGINT", interrupt);
console.log(
  `chaos: seed ${seed}, ${hosts} hosts, ${guests.length} guests and a pinned one, profile ${profile} (D_A ${grantMs(profiles[profile])} ms)`,
);
for (const path of missingForResourceFaults()) console.log(`${path} is missing: faults that need it are skipped`);
await Promise.all(Array.from({ length: Number(values.fleets) }, runFleets));
if (!isInterrupted) await finish();

function refuseProfile(): never {
  console.error(`There is no profile "${values.profile}". Choose one of: ${profileNames.join(", ")}.`);
  process.exit(64);
}

/** Handles SIGINT. The terminal also signals the hosts' processes, so later failures are ignored. */
function interrupt(): void {
  if (isInterrupted) return;
  isInterrupted = true;
  process.on("uncaughtException", () => {});
  console.log("interrupted; episodes in progress do not count");
  void finish();
}

function hasMore(): boolean {
  return !isInterrupted && next < last && nowMs() < startedMs + minutes * 60_000;
}

/** A fleet that did not recover is replaced, because each episode must start from a steady state. */
async function runFleets(): Promise<void> {
  while (hasMore()) {
    const later = Array.from({ length: hosts }, (_, index) => controlOf(`h${index + 1}`));
    await using fleet = await Fleet.start({ hosts, profile, guests: promises, later, prepare, berth: false });
    running.add(fleet);
    const resets = new WatchdogResets(fleet);
    const library = buildSlowDisk(fleet.folder);
    // Use the priorities of the units in deploy/systemd.
    for (const host of fleet.hosts)
      host.wrapperOf = (daemon) => ["nice", "-n", daemon === "agent" ? "-10" : "-20", "env", `LD_PRELOAD=${library}`];
    await Promise.all(fleet.hosts.map(startControl));
    await fleet.startBerth();
    await fleet.calm(fleet.guests, 2 * recoveryMs(fleet.profile));
    const data = values.data ? new DataChanges(fleet) : undefined;
    while (hasMore() && (await runAndReport(fleet, next++, resets, data)));
    running.delete(fleet);
  }
}

/** @returns whether the fleet is steady again */
async function runAndReport(
  fleet: Fleet,
  number: number,
  resets: WatchdogResets,
  data: DataChanges | undefined,
): Promise<boolean> {
  const beganMs = nowMs();
  const report = await runEpisode(
    fleet,
    { seed, number, boundMs, clock: values.clock, moves: values.moves },
    resets,
    data,
  );
  if (isInterrupted) return false;
  reports.push(report);
  windowsMs.push(...(data?.windowsMs.splice(0) ?? []));
  lagMaxMs = Math.max(lagMaxMs, (await fleet.recorder.look(nowMs())).lagMaxMs);
  const { plan, settledMs, notes, problems } = report;
  const settled = settledMs === undefined ? "NOT SETTLED" : `steady after ${settledMs.toFixed(0)} ms`;
  const lines = [`${number} (${((nowMs() - beganMs) / 1000).toFixed(0)} s): ${plan}: ${settled}`];
  if (problems.length > 0 || values.verbose) lines.push(...notes);
  if (problems.length > 0) {
    const options = `--profile ${profile} --hosts ${hosts} --guests ${guests.length}${values.moves ? " --moves" : ""}${values.data ? " --data" : ""}`;
    lines.push(
      ...problems.map((problem) => `PROBLEM ${problem}`),
      `to reproduce: npm run chaos -- --seed ${seed} --from ${number} --episodes 1 ${options}`,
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
    if (values.data) for (const { name } of promises) makeMedium(host, name);
  }
}

/** Saves the logs and the output of `berth explain`, because the fleet's directory is deleted with the fleet. */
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
  console.log(`recorder lag: at most ${lagMaxMs.toFixed(0)} ms; guests tick every 20 ms`);
  console.log(`${((nowMs() - startedMs) / 60_000).toFixed(1)} minutes`);
  process.exitCode = reports.some(({ problems }) => problems.length > 0) ? 1 : isInterrupted ? 130 : 0;
  await Promise.allSettled([...running].map((fleet) => fleet.stop()));
  process.exit();
}
