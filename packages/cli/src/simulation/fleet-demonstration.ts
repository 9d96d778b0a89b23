import { setTimeout as delay } from "node:timers/promises";
import type { ControlRequest } from "@berth/sandbox/control";
import { Simulation } from "@berth/sandbox/simulation";
import { guestsPolicy, hostNames } from "@berth/sandbox/simulation-plan";
import {
  executingOn,
  executingOnce,
  type SimulationStatus,
  type TimelineEntry,
} from "@berth/sandbox/simulation-status";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { launcher } from "../launcher.ts";
import { renderIncidents } from "./incident-report.ts";
import { isUp } from "./run-simulation.ts";
import { renderSimulation, timelineText } from "./simulation-view.ts";

/** Three voters tolerate the loss of one host. */
const hostCount = 3;
const guestCount = 3;
/** Simulated start delay, matching a small real guest. */
const startMs = 300;
const isolationMs = 3_000;
/** Timeout for each step. Steps normally take seconds, but much longer on a slow machine. */
const stepTimeoutMs = 60_000;

export function startDemonstrationFleet(directory: string, session: Session): Promise<Simulation> {
  const onLine = (line: TimelineEntry) => {
    if (line.weight !== "detail") session.data(`${timelineText(line, session.paint)}\n`);
  };
  const plan = {
    hosts: hostNames(hostCount),
    profile: "fast",
    policy: guestsPolicy(guestCount),
    folder: directory,
    startMs,
  };
  return Simulation.up({ ...plan, launcher, onLine });
}

/** @throws SandboxError if the fleet reacts unexpectedly; CliError DEMO_FAILED if a guest ran on two hosts */
export async function demonstrateFleet(simulation: Simulation, session: Session): Promise<void> {
  const show = (status: SimulationStatus) =>
    session.data(
      `\n${renderSimulation(status, { paint: session.paint, degraded: false, timelineLines: 0, columns: 200 })}`,
    );
  show(await simulation.until("every guest runs on one host", isUp, stepTimeoutMs));
  await losePower(simulation, session, show);
  await partitionOne(simulation, session, show);
  await partitionAll(simulation, session, show);
  const { story, overlap } = simulation.status();
  title(session, "Timeline, measured at the hypervisors with one clock");
  session.data(renderIncidents(story, overlap, session.paint));
  if (overlap.totalMs > 0) throw new CliError("DEMO_FAILED", "a guest ran on two hosts at once");
}

type Show = (status: SimulationStatus) => void;

async function losePower(simulation: Simulation, session: Session, show: Show): Promise<void> {
  const victim = busiestHost(simulation.status());
  title(session, `${victim} loses power: its guests fail over`);
  await inject(simulation, { kind: "kill", host: victim, what: "power" });
  show(await simulation.until("each guest runs again", everyGuestOnce, stepTimeoutMs));
  await inject(simulation, { kind: "start", host: victim });
  await simulation.until(`${victim} is back`, isUp, stepTimeoutMs);
}

async function partitionOne(simulation: Simulation, session: Session, show: Show): Promise<void> {
  const before = simulation.status();
  const alone = busiestHost(before);
  const others = before.hosts.map(({ name }) => name).filter((name) => name !== alone);
  title(session, `${alone} is partitioned: it pauses its guests, then the hosts with quorum start them`);
  await inject(simulation, { kind: "partition", groups: [[alone], others] });
  const moved = (status: SimulationStatus) => everyGuestOnce(status) && runningOn(status, alone).length === 0;
  show(await simulation.until(`the guests of ${alone} run elsewhere`, moved, stepTimeoutMs));
  title(session, "The partition heals: the paused copies are destroyed");
  await inject(simulation, { kind: "heal" });
  const settled = (status: SimulationStatus) => isUp(status) && copiesPaused(status) === 0;
  show(await simulation.until("no copy is left", settled, stepTimeoutMs));
}

async function partitionAll(simulation: Simulation, session: Session, show: Show): Promise<void> {
  const before = simulation.status();
  title(session, "Every host is isolated: there is no quorum, so every guest is paused and none is started twice");
  await inject(simulation, { kind: "partition", groups: before.hosts.map(({ name }) => [name]) });
  const paused = (status: SimulationStatus) => copiesPaused(status) === status.guests.length;
  show(await simulation.until("every guest is paused", paused, stepTimeoutMs));
  // Wait long enough to show that the guests stay paused.
  await delay(isolationMs);
  const still = simulation.status();
  if (!paused(still)) throw new CliError("DEMO_FAILED", "a guest was started without quorum");
  title(session, "The partition heals: each guest resumes where it was");
  await inject(simulation, { kind: "heal" });
  const settled = (status: SimulationStatus) => isUp(status) && copiesPaused(status) === 0;
  const after = await simulation.until("every guest is resumed", settled, stepTimeoutMs);
  show(after);
  const moved = after.guests.filter((guest, index) => hostOf(guest) !== hostOf(before.guests[index]));
  if (moved.length > 0) throw new CliError("DEMO_FAILED", `${moved.map(({ name }) => name).join(", ")} was moved`);
}

function title(session: Session, text: string): void {
  session.note("");
  session.note(`# ${text}`, "bold");
}

async function inject(simulation: Simulation, request: ControlRequest): Promise<void> {
  const response = await simulation.handle(request);
  if (response.kind === "refused") throw new CliError("SIMULATION_REFUSED", response.why);
}

function everyGuestOnce(status: SimulationStatus): boolean {
  return status.guests.length > 0 && executingOnce(status).length === status.guests.length;
}

function copiesPaused({ guests }: SimulationStatus): number {
  return guests.flatMap(({ states }) => Object.values(states)).filter((state) => state === "paused").length;
}

function runningOn({ guests }: SimulationStatus, host: string): readonly string[] {
  return guests.filter(({ states }) => states[host] === "running").map(({ name }) => name);
}

function hostOf(guest: SimulationStatus["guests"][number] | undefined): string | undefined {
  return guest === undefined ? undefined : executingOn(guest)[0];
}

function busiestHost(status: SimulationStatus): string {
  const load = (host: string) => runningOn(status, host).length;
  const [busiest] = status.hosts.map(({ name }) => name).toSorted((left, right) => load(right) - load(left));
  return busiest ?? "h1";
}
