import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { cpus, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { buildBundle } from "../../packages/cli/build/bundle.ts";
import { exitOnHelp } from "../repo/script-help.ts";
import { benchAvailability } from "./availability.ts";
import { benchBackupCount, benchBackupMemory } from "./backup-memory.ts";
import { benchBackups } from "./backups.ts";
import { benchBaseline } from "./baseline.ts";
import { benchChecks } from "./checks.ts";
import { benchCommands } from "./commands.ts";
import { type Figure, isMet, renderFigures, renderTargets, type Target } from "./figures.ts";
import { benchFirstWrite } from "./first-write.ts";
import { type Fleet, type GuestState, startFleet, writePolicy } from "./fleet.ts";
import { renderFleetFigures, renderFleetTargets } from "./fleet-figures.ts";
import { benchFleet, casesNamed, type FleetBench, fleetNotes, renderCosts } from "./fleet-main.ts";
import { measureInstalled } from "./installed.ts";
import { measureKvmOnly } from "./kvm-only.ts";
import { benchMassFailover } from "./mass-failover.ts";
import { benchMove } from "./move.ts";
import { measure, measureInterleaved, type Program, requireTools } from "./process.ts";
import { berthConverge, cfAgent, type RunContext, virshList, virshStates } from "./programs.ts";
import { measureReadiness } from "./readiness.ts";
import { benchRecordWindow } from "./record-window.ts";
import { scaleCases } from "./scale-cases.ts";
import { benchSimulatedBaseline } from "./simulated-baseline.ts";
import { bySize, type Size } from "./size.ts";
import { benchSoak } from "./soak.ts";
import { measureViews } from "./views.ts";
import { measureWarmPass } from "./warm-pass.ts";

exitOnHelp(`Usage: npm run bench -- [OPTIONS]
Compares Berth with cf-agent and virsh on one host, and a fleet with Pacemaker, Keepalived, Serf and etcd, in one run on
one machine. Quote the ratios, because absolute times depend on the machine. docs/benchmarks.md describes the cases.
  --only PART          host, checks, kvm, installed, views, readiness, fleet or scale
  --case NAME          run only this case; may be repeated for the parts fleet and scale
  --quick              run fewer rounds
  --tiny               only show that a part works, as CI does
  --minutes N          limit the time of the fleet part
  --json FILE          keep every sample
  --rounds N           for --only host and the cases baseline, definitions, mass-failover, move and move-speed
  --guests N           for the cases converge and mass-failover (default: 50)
  --storage NAME       for the case first-write; may be repeated
  --checkout DIR       for the cases baseline and simulated-baseline: the other checkout
  --rows LIST          for the case availability: events such as link-10, or the groups link, switch, peer, host, agent
                       and adoption, separated by commas; for the case commands: its rows, separated by semicolons
  --on-isolated VALUE  for the case availability (default: run_if_pinned)
  --networks N         for the case availability: 1 (the default) or 2
  --no-build           keep the bundle, so that two runs can share it; first run: npx node packages/cli/build/bundle.ts`);

const { values } = parseArgs({
  options: {
    json: { type: "string" },
    quick: { type: "boolean", default: false },
    tiny: { type: "boolean", default: false },
    only: { type: "string", default: "host installed views readiness fleet" },
    case: { type: "string", multiple: true, default: [] },
    storage: { type: "string", multiple: true, default: [] },
    guests: { type: "string", default: "50" },
    rounds: { type: "string" },
    rows: { type: "string" },
    "on-isolated": { type: "string", default: "run_if_pinned" },
    networks: { type: "string", default: "1" },
    checkout: { type: "string" },
    "no-build": { type: "boolean", default: false },
    minutes: { type: "string" },
  },
});
if (
  !/^(host|checks|kvm|installed|views|readiness|fleet|scale|host installed views readiness fleet)$/.test(values.only)
) {
  throw new Error(`--only is host, checks, kvm, installed, views, readiness, fleet or scale, not ${values.only}`);
}
// These cases print their own tables and run alone.
if (
  [
    "availability",
    "backup-count",
    "backup-memory",
    "backups",
    "baseline",
    "commands",
    "converge",
    "definitions",
    "first-write",
    "mass-failover",
    "move",
    "move-speed",
    "record-window",
    "simulated-baseline",
    "soak",
  ].includes(values.case.join())
)
  values.only = values.case.join();
const [guests, rounds] = [countOf("guests"), countOf("rounds")];
const directory = mkdtempSync(join(tmpdir(), "berth-bench-"));
const figures: Figure[] = [];
const targets: Target[] = [];
const size: Size = values.tiny ? "tiny" : values.quick ? "quick" : "full";
const runs = bySize(size, 1, 3, 7);
const large = bySize(size, 20, 1000, 1000);
const hasCases = /fleet|scale/.test(values.only);

/** Printed with the results, which are valid only for this machine. */
const machine = `${cpus().length} cores (${cpus()[0]?.model.trim()}), Node ${process.versions.node}`;
const notes = `Medians of whole processes that took turns on ${machine}.
All programs talk to the same libvirtd and its test driver, whose guests are as the policy promises. "down" guests are
defined and off, "running" ones run. "XML compared" is the same policy with each guest's definition in it, which Berth
compares with libvirt's and cf-agent does not look at. cf-agent is the installed program with its built-in URI for type test
(test:///default, a driver inside its own process) made empty, so that libvirt takes LIBVIRT_DEFAULT_URI; nothing else
differs. CALLS were counted in a run of their own through a proxy.
`;

try {
  if (hasCases) casesNamed(values.case);
  // Rebuild the bundle that `npm ci` built, because the sources may have changed since. A tiny run leaves it to
  // the tests beside it.
  if (size !== "tiny" && !values["no-build"])
    await buildBundle(fileURLToPath(new URL("../../packages/cli/dist", import.meta.url)));
  if (values.only.includes("host")) await benchHost();
  if (values.only.includes("installed")) await benchPart("the installed package", measureInstalled);
  if (values.only.includes("views")) await benchPart("status and page of a large fleet", measureViews);
  if (values.only.includes("readiness")) await benchPart("readiness checks of an idle agent", measureReadiness);
  if (values.only === "checks" || values.only === "kvm") {
    await (values.only === "kvm" ? benchKvmOnly() : benchPolicyChecks());
    process.stdout.write(`${renderFigures(figures, targets)}\n${machine}\n`);
  }
  if (values.only === "availability" && !(await benchAvailability(values.rows, values["on-isolated"], values.networks)))
    process.exitCode = 1;
  const ofBackups = { backups: benchBackups, "backup-count": benchBackupCount, "backup-memory": benchBackupMemory }[
    values.only
  ];
  if (ofBackups !== undefined) {
    targets.push(...(await ofBackups(size)));
    process.stdout.write(`${renderTargets(targets)}\n${machine}\n`);
  }
  if (values.only === "commands") {
    targets.push(...(await benchCommands(size, values.rows)));
    process.stdout.write(`${renderTargets(targets)}\n${machine}\n`);
  }
  if (values.only === "baseline") targets.push(...(await benchBaseline(values.checkout, rounds ?? runs)));
  if (values.only === "simulated-baseline")
    targets.push(...(await benchSimulatedBaseline(values.checkout, rounds ?? 200)));
  if (values.only === "converge") await benchConverge(guests ?? 0);
  if (values.only === "definitions") await benchDefinitions();
  if (values.only === "record-window") await benchRecordWindow(3 * runs);
  if (values.only === "soak" && !(await benchSoak(values.quick, rounds))) process.exitCode = 1;
  if (values.only === "first-write" && !(await benchFirstWrite(values.storage, values.quick ? 1 : 3)))
    process.exitCode = 1;
  if (values.only.startsWith("move") && !(await benchMove(rounds ?? runs, values.only === "move-speed")))
    process.exitCode = 1;
  if (values.only === "mass-failover" && !(await benchMassFailover(guests ?? 0, rounds ?? (values.quick ? 1 : 3))))
    process.exitCode = 1;
  if (misses(targets)) process.exitCode = 1;
  writeJson();
  if (hasCases) await runFleetBench();
} finally {
  rmSync(directory, { recursive: true, force: true });
}

function misses(measured: readonly Target[]): boolean {
  return size !== "tiny" && !measured.every(isMet);
}

function countOf(option: "guests" | "rounds"): number | undefined {
  const text = values[option];
  if (text === undefined) return undefined;
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${option} is a whole number from 1, not ${text}`);
  return Number(text);
}

function writeJson(fleet?: FleetBench): void {
  if (values.json === undefined) return;
  const measured = { figures, targets: [...targets, ...(fleet?.targets ?? [])], ...(fleet && { fleet }) };
  writeFileSync(values.json, `${JSON.stringify(measured, undefined, 2)}\n`);
}

async function runFleetBench(): Promise<void> {
  const before = loadavg()[0]?.toFixed(1);
  const isScale = values.only === "scale";
  const cases = isScale && values.case.length === 0 ? scaleCases.map(({ name }) => name) : values.case;
  const fleet = await benchFleet({
    size,
    cases,
    minutes: Number(values.minutes ?? (isScale ? 120 : 25)),
    onProgress: writeJson,
  });
  const tables = [renderFleetFigures(fleet.figures), renderCosts(fleet.costs), renderFleetTargets(fleet.targets)];
  process.stdout.write(`${tables.filter((table) => table !== "").join("\n")}\n${isScale ? "" : fleetNotes}`);
  process.stdout.write(`${machine}; load before the first case ${before}.\n`);
  for (const message of [...fleet.notes, ...fleet.skipped]) process.stdout.write(`${message}\n`);
  if (misses(fleet.targets) || fleet.skipped.length > 0) process.exitCode = 1;
}

async function benchPart(what: string, measurePart: typeof measureInstalled): Promise<void> {
  progress(what);
  const part = await measurePart(directory, size);
  targets.push(...part.targets);
  process.stdout.write(`${renderFigures(part.figures, part.targets)}\n`);
  figures.push(...part.figures);
}

async function benchHost(): Promise<void> {
  requireTools();
  for (const count of size === "full" ? [10, 100, large] : [10, large]) {
    for (const condition of ["down", "running"] as const) await compareOnFleet(count, condition);
  }
  await benchPolicyChecks();
  await passOverTenThousand();
  addHostTargets();
  process.stdout.write(`${renderFigures(figures, targets)}\n${notes}\n`);
}

/** The subset of `--only host` that compares convergence runs with and without XML comparison. */
async function benchDefinitions(): Promise<void> {
  requireTools();
  for (const condition of ["down", "running"] as const) await compareOnFleet(large, condition, true);
  process.stdout.write(`${renderFigures(figures, targets)}\n${machine}\n`);
}

/** The comparison of `--only host` for one number of running guests. */
async function benchConverge(count: number): Promise<void> {
  requireTools();
  await compareOnFleet(count, "running");
  process.stdout.write(`${renderFigures(figures, targets)}\n${notes}\n`);
}

async function benchKvmOnly(): Promise<void> {
  requireTools();
  const measured = await measureKvmOnly(directory, runs * 2);
  figures.push(...measured.figures);
  targets.push(...measured.targets);
}

async function benchPolicyChecks(): Promise<void> {
  const checks = await benchChecks(directory, bySize(size, 1, 6, 14), large, progress);
  figures.push(...checks.figures);
  targets.push(...checks.targets);
}

async function compareOnFleet(count: number, condition: GuestState, onlyPasses = false): Promise<void> {
  await using fleet = await startFleet(count, condition);
  const policy = writePolicy(directory, count, { state: condition, withSpec: false });
  const withSpec = writePolicy(directory, count, { state: condition, withSpec: true });
  const name = `${count} ${condition}`;
  progress(name);
  const all: readonly [name: string, build: (context: RunContext) => Program][] = [
    ["berth converge", (context) => berthConverge(policy, context)],
    ["berth converge, XML compared", (context) => berthConverge(withSpec, context)],
    ["cf-agent -K", (context) => cfAgent(policy, context)],
    ["virsh list --all", virshList],
    ["virsh domstate for each", (context) => virshStates(fleet, context)],
  ];
  const programs = onlyPasses ? all.slice(0, 2) : all;
  const isSlow = (program: string) => program === "cf-agent -K" && condition === "running" && count > 100;
  const contenders = programs.map(([program, build]) => {
    return { program: build({ directory, uri: fleet.uri }), runs: isSlow(program) ? 1 : (rounds ?? runs) };
  });
  const samples = await measureInterleaved(contenders);
  for (const [index, [program, build]] of programs.entries()) {
    const [sample, contender] = [samples[index], contenders[index]];
    if (sample === undefined || contender === undefined) continue;
    const calls = await countCalls(fleet, build({ directory, uri: fleet.countedUri }));
    figures.push({ program, fleet: name, guests: count, ...sample, calls, runs: contender.runs });
  }
  if (count !== large) return;
  const [plain, compared] = samples;
  if (plain !== undefined && compared !== undefined) {
    const what = `pass with XML compared, ${name}, relative to one without`;
    targets.push({ what, limit: 2, seen: compared.wallSeconds / plain.wallSeconds, unit: "x" });
  }
  if (!onlyPasses) await compareWarm(fleet, policy, name);
}

async function countCalls(fleet: Fleet, program: Program): Promise<number> {
  fleet.proxy.clear();
  await measure(program);
  return fleet.proxy.procedures.length;
}

async function compareWarm(fleet: Fleet, policy: string, name: string): Promise<void> {
  progress(`${name}: warm pass`);
  const { passSeconds, bulkStatsSeconds } = await measureWarmPass(fleet, policy, join(directory, "warm"), 21);
  const common = { fleet: name, guests: fleet.count, cpuSeconds: Number.NaN, peakMib: 0, runs: 21 };
  figures.push({ program: "berth, warm pass in one process", wallSeconds: passSeconds, ...common });
  figures.push({ program: "one bulk stats call", wallSeconds: bulkStatsSeconds, ...common });
  targets.push({
    what: `warm pass, ${name}, relative to one bulk stats call`,
    limit: 5,
    seen: passSeconds / bulkStatsSeconds,
    unit: "x",
  });
}

async function passOverTenThousand(): Promise<void> {
  const count = 10 * large;
  await using fleet = await startFleet(count, "running", false);
  const policy = writePolicy(directory, count, { state: "create", withSpec: true });
  for (const program of ["berth converge, all created", "berth converge, XML compared"]) {
    progress(`${count} guests: ${program}`);
    const sample = await measure(berthConverge(policy, { directory, uri: fleet.uri }));
    figures.push({ program, fleet: `${count} running`, guests: count, ...sample, runs: 1 });
    targets.push({ what: `peak memory, ${count} guests, ${program}`, limit: 400, seen: sample.peakMib, unit: "MiB" });
  }
  const active = await fleet.connection.domains.list({ active: true });
  const ours = active.filter(({ name }) => name.startsWith("guest-")).length;
  targets.push({ what: `guests that do not run after one pass over ${count}`, limit: 0, seen: count - ours, unit: "" });
}

function addHostTargets(): void {
  for (const condition of ["down", "running"]) {
    const fleet = `${large} ${condition}`;
    targets.push({
      what: `pass with nothing to do, ${fleet}, whole process`,
      limit: 0.25,
      seen: wallOf(fleet, "berth converge") / wallOf(fleet, "cf-agent -K"),
      unit: "x cf-agent",
    });
  }
  // Compare CPU time, because the wait for libvirtd is the same for every call and every program.
  const program = "berth converge, XML compared";
  const perGuest = (from: number, to: number) =>
    (cpuOf(`${to} running`, program) - cpuOf(`${from} running`, program)) / (to - from);
  const [early, late] = [perGuest(10, large), perGuest(large, 10 * large)];
  targets.push({
    what: `CPU per additional guest, ${large} to ${10 * large} relative to 10 to ${large}`,
    limit: 1.5,
    seen: late / early,
    unit: "x",
  });
}

function wallOf(fleet: string, program: string): number {
  return figureOf(fleet, program).wallSeconds;
}

function cpuOf(fleet: string, program: string): number {
  return figureOf(fleet, program).cpuSeconds;
}

function figureOf(fleet: string, program: string): Figure {
  const figure = figures.find((one) => one.fleet === fleet && one.program === program);
  if (figure === undefined) throw new Error(`no figure for ${program} on ${fleet}`);
  return figure;
}

function progress(text: string): void {
  process.stderr.write(`${text}\n`);
}
