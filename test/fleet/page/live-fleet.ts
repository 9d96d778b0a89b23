import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Simulation } from "@berth/sandbox/simulation";
import { guestsPolicy, hostNames } from "@berth/sandbox/simulation-plan";
import type { SimulationStatus } from "@berth/sandbox/simulation-status";
import { launcher } from "../../../packages/cli/src/launcher.ts";

/** Allows for a busy machine. The waits usually take seconds. */
const timeoutMs = 60_000;

export interface LiveFleet {
  socketOf(host: string): string;
  /** Cuts the power of the busiest host other than `spared`, and returns its name without awaiting the failover. */
  losePower(spared: string): Promise<string>;
  allRun(): Promise<void>;
  down(): Promise<void>;
}

export async function startLiveFleet(guests: number): Promise<LiveFleet> {
  const directory = mkdtempSync(join(tmpdir(), "berth-page-"));
  const plan = {
    hosts: hostNames(3),
    profile: "lan",
    policy: guestsPolicy(guests),
    folder: join(directory, "fleet"),
    startMs: 300,
  };
  const simulation = await Simulation.up({ ...plan, launcher });
  const allRun = async () => {
    await simulation.until("each guest runs on one host", (now) => everyGuestOnce(now, guests), timeoutMs);
  };
  await allRun();
  return {
    allRun,
    socketOf: (host) => {
      const { run_dir: runDir } = JSON.parse(readFileSync(join(plan.folder, host, "config.yaml"), "utf8")) as {
        run_dir: string;
      };
      return join(runDir, "agent.sock");
    },
    losePower: async (spared) => {
      const now = simulation.status();
      const others = now.hosts.filter(({ name }) => name !== spared).map(({ name }) => name);
      const load = (host: string) => now.guests.filter(({ states }) => states[host] === "running").length;
      const [victim = ""] = others.sort((a, b) => load(b) - load(a));
      await simulation.handle({ kind: "kill", host: victim, what: "power" });
      return victim;
    },
    down: async () => {
      await simulation.down();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

function everyGuestOnce({ guests }: SimulationStatus, count: number): boolean {
  const copyCounts = guests.map(({ states }) => Object.values(states).filter((state) => state === "running").length);
  return copyCounts.length === count && copyCounts.every((running) => running === 1);
}
