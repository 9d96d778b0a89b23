import type { DataFigures } from "../oracle/data.ts";
import { failoverDeadlineMs, lateFailovers, votersUpSinceMs } from "../oracle/failover-deadline.ts";
import { hasQuorum, livenessViolation } from "../oracle/liveness.ts";
import type { Violation, ViolationCode } from "../oracle/violation.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { World } from "../world/world.ts";
import type { WorldOptions } from "../world/world-options.ts";
import { endOfRun } from "./generate-fleet.ts";

export interface FleetResult {
  readonly violation: Violation | undefined;
  readonly traceHash: string;
  readonly virtualMs: number;
  readonly events: number;
  readonly takeovers: number;
  readonly data: DataFigures;
  /** How often each cause explained a pause or termination. */
  readonly causes: Readonly<Record<string, number>>;
  readonly overlaps: readonly { readonly cause: string; readonly forMs: number }[];
}

const sliceMs = 10_000;
const outageGraceMs = 65_000;
const lockedOutMs = 120_000;
/** A job that has waited for long is retried every 30 s, and may then have to change its host. */
const jobRetriesMs = 90_000;
/** Limit on ACCEPTs per time slice. A host that repeats a claim as fast as the voters respond sends about 5,000. */
const acceptsMax = 2_500;
/** A script that stops and then starts every guest needs this many further ACCEPTs for each guest and voter. */
const acceptsPerRegister = 2;

/** Runs in slices to detect livelock: a loop of claims breaks no guarantee, but would keep the run from ending. */
function runUntil(world: World, untilMs: number): void {
  const accepts = () => world.sentByKind.get("accept") ?? 0;
  const limit = acceptsMax + acceptsPerRegister * world.spec.guests.length * world.spec.voters.length;
  while (world.queue.nowMs < untilMs && world.oracle.violations.length === 0) {
    const before = accepts();
    world.runUntil(Math.min(untilMs, world.queue.nowMs + sliceMs));
    if (accepts() - before > limit) world.oracle.report("LIVELOCK", `${accepts() - before} ACCEPTs within 10 s`);
  }
}

/** A copy that the storage has locked out is retried for two minutes before the guest restarts (docs/failover.md). */
function awaitLockedOutCopies(world: World): void {
  const processes = world.machines.flatMap(({ hypervisor }) => [...hypervisor.processes.values()]);
  if (processes.some(({ refusedSinceMs }) => refusedSinceMs !== undefined))
    runUntil(world, world.queue.nowMs + lockedOutMs);
}

/** A host that died while another had no quorum may fail over only after the grace (docs/failover.md). */
function awaitOutageGrace(world: World): void {
  const alive = world.members().filter(({ powered }) => powered);
  if (alive.length === 0 || alive.length === world.members().length) return;
  const endedMs = Math.max(...alive.map((machine) => world.oracle.outages.reach.of(machine).lostMs));
  // The fleet's first start is no outage.
  if (world.spec.faults.every(({ atMs }) => atMs > endedMs)) return;
  if (livenessViolation(world).length > 0) runUntil(world, endedMs + outageGraceMs + failoverDeadlineMs(world));
}

function firstViolation(world: World, missingNow: () => string[], code: ViolationCode): Violation | undefined {
  if (world.oracle.violations.length === 0 && missingNow().length > 0) awaitLockedOutCopies(world);
  const [seen] = world.oracle.violations;
  const missing = seen === undefined ? missingNow() : [];
  return missing.length > 0 ? { code, atMs: world.queue.nowMs, text: missing.join("; ") } : seen;
}

function unfinishedJobs(world: World): Violation | undefined {
  const missing = () => (hasQuorum(world) ? world.oracle.jobs.livenessViolation() : []);
  if (missing().length > 0) runUntil(world, world.queue.nowMs + jobRetriesMs);
  return firstViolation(world, missing, "NOT_RECOVERED");
}

/** Injects the final, permanent failure into the recovered fleet, and checks that the guests fail over in time. */
function runFinalFailure(world: World, { last = [] }: FleetSpec): Violation | undefined {
  if (last.length === 0) return undefined;
  const { nowMs } = world.queue;
  const faults = last.map((fault) => ({ ...fault, atMs: nowMs + fault.atMs }));
  world.plan(faults);
  const allowedMs = failoverDeadlineMs(world);
  runUntil(world, Math.max(...faults.map(({ atMs }) => atMs)) + allowedMs);
  // If the failure took the quorum away and a watchdog reset brought it back, the failover could begin only then.
  runUntil(world, votersUpSinceMs(world) + allowedMs);
  return firstViolation(world, () => lateFailovers(world), "NOT_IN_TIME");
}

export function runFleet(spec: FleetSpec, options: WorldOptions = {}): FleetResult {
  const world = new World(spec, options);
  const untilMs = endOfRun(spec);
  runUntil(world, untilMs);
  awaitOutageGrace(world);
  const violation =
    firstViolation(world, () => livenessViolation(world), "NOT_RECOVERED") ??
    unfinishedJobs(world) ??
    runFinalFailure(world, spec);
  if (violation !== undefined) world.log("fleet", `VIOLATION ${violation.code}: ${violation.text}`);
  return {
    violation,
    traceHash: world.hash.digest(),
    virtualMs: world.queue.nowMs,
    events: world.queue.scheduled,
    takeovers: world.oracle.takeovers.length,
    causes: world.oracle.outages.causes,
    data: world.oracle.dataFigures,
    overlaps: world.oracle.executions.overlaps,
  };
}
