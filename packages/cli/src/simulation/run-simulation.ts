import { spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { requestSimulation } from "@berth/sandbox/control";
import { Simulation, type SimulationInit } from "@berth/sandbox/simulation";
import { readMarker, runningSimulation } from "@berth/sandbox/simulation-directory";
import { executingOn, type SimulationStatus } from "@berth/sandbox/simulation-status";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import type { Session } from "../core/session.ts";
import { launcher } from "../launcher.ts";
import { openScreen, refreshMs, type SimulationScreen } from "./simulation-screen.ts";
import { overlapText, renderSimulation } from "./simulation-view.ts";

const footer = "berth sim partition 'h1|h2,h3'  heal  kill h1  start h1  freeze h1  thaw h1  down   (Ctrl-C ends it)";
/** Startup timeout of the fleet, long enough for a busy machine. */
const startupTimeoutMs = 90_000;

/** Runs until Ctrl-C or `berth sim down`. Sets exit code 1 if a guest ran on two hosts. */
export async function runSimulation(init: Omit<SimulationInit, "launcher">, session: Session): Promise<void> {
  const interrupted = session.terminal.interruptSignal();
  const screen = openScreen(session, footer);
  if (!session.terminal.stdout.isTerminal) session.note(`${init.hosts.length} hosts in ${init.folder}; try: ${footer}`);
  try {
    const simulation = await Simulation.up({ ...init, launcher, onLine: (line) => screen.printEvent(line) });
    if (!session.terminal.stdout.isTerminal)
      session.note(`The status page is at ${simulation.status().hosts[0]?.page}`);
    interrupted.addEventListener("abort", () => void simulation.down());
    if (interrupted.aborted) void simulation.down();
    await follow(simulation, screen);
    screen.close();
    printOverlap(simulation, session);
  } finally {
    screen.close();
  }
}

export async function followSimulation(simulation: Simulation, session: Session): Promise<void> {
  const screen = openScreen(session, footer);
  try {
    await follow(simulation, screen);
  } finally {
    screen.close();
  }
  printOverlap(simulation, session);
}

async function follow(simulation: Simulation, screen: SimulationScreen): Promise<void> {
  const renew = setInterval(() => screen.show(simulation.status()), refreshMs);
  await simulation.ended;
  clearInterval(renew);
}

function printOverlap(simulation: Simulation, session: Session): void {
  const { overlap } = simulation.status();
  session.note(overlapText(overlap, (_colour, text) => text));
  if (overlap.totalMs > 0) session.exitCode = exitCodes.error;
}

/** Starts a simulation in a background process, and returns once every guest runs. */
export async function detachSimulation(directory: string, args: readonly string[], session: Session): Promise<void> {
  // Use a private directory: a predictable name under /tmp could be a symbolic link planted by another user.
  const log = join(mkdtempSync(join(tmpdir(), "berth-sim-")), "log");
  const output = openSync(log, "wx", 0o600);
  const child = spawn(launcher, ["sim", "up", "--dir", directory, ...args], {
    detached: true,
    stdio: ["ignore", output, output],
  });
  closeSync(output);
  child.unref();
  const status = await waitForStartup(directory, () => {
    if (child.exitCode === null && child.signalCode === null && child.pid !== undefined) return;
    throw new CliError("SIMULATION_FAILED", `the simulation did not start:\n${readUtf8(log, "state").trim()}`);
  });
  session.data(renderSimulation(status, { paint: session.paint, degraded: true, timelineLines: 0, columns: 200 }));
  session.note(
    `It runs in the background, and logs to ${log}. \`berth sim watch\` shows it, \`berth sim down\` ends it.`,
  );
}

/** Whether every guest that should run executes on exactly one host, and every powered host has a lease. */
export function isUp({ hosts, guests }: SimulationStatus): boolean {
  const leased = hosts.every(({ said, powered }) => !powered || (said?.leaseRemainingMs ?? 0) > 0);
  return leased && guests.every((guest) => !guest.wanted || executingOn(guest).length === 1);
}

async function waitForStartup(directory: string, check: () => void): Promise<SimulationStatus> {
  const end = performance.now() + startupTimeoutMs;
  while (performance.now() < end) {
    check();
    await delay(200);
    const status = await statusOf(directory).catch(() => undefined);
    if (status !== undefined && isUp(status)) return status;
  }
  throw new CliError("SIMULATION_FAILED", `after ${startupTimeoutMs / 1000} s not every guest runs`, {
    remedy: "`berth sim status` shows its progress, and `berth sim down` ends it.",
  });
}

/** @throws SandboxError SIMULATION_ABSENT; CliError SIMULATION_REFUSED */
export async function statusOf(directory: string): Promise<SimulationStatus> {
  const response = await requestSimulation(runningSimulation(directory).controlSocket, { kind: "status" });
  if (response.kind === "status") return response.status;
  throw new CliError(
    "SIMULATION_REFUSED",
    response.kind === "refused" ? response.why : "the simulation returned no status",
  );
}

export async function waitForEnd(directory: string): Promise<void> {
  for (;;) {
    try {
      runningSimulation(directory);
    } catch {
      return;
    }
    if (readMarker(directory) === undefined) return;
    await delay(50);
  }
}
