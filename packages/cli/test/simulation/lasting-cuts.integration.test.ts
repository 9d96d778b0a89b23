// @module-tag exclusive
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { agentClient } from "@berth/agent/api/client";
import type { ControlRequest } from "@berth/sandbox/control";
import { Simulation } from "@berth/sandbox/simulation";
import { readMarker } from "@berth/sandbox/simulation-directory";
import { guestsPolicy, hostNames } from "@berth/sandbox/simulation-plan";
import { executingOn, type SimulationStatus } from "@berth/sandbox/simulation-status";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { launcher } from "../../src/launcher.ts";
import { isUp } from "../../src/simulation/run-simulation.ts";

const folder = join(suiteDirectory(), "fleet");
const timeoutMs = 60_000;
/** An agent looks for other ways to a peer after 5 s, and then needs a moment to connect. */
const lastingSeconds = 12;
let simulation: Simulation;

beforeAll(async () => {
  // A user's environment must not bring discovery back.
  vi.stubEnv("BERTH_MDNS", "true");
  const plan = { hosts: hostNames(3), profile: "lan", policy: guestsPolicy(3), folder, startMs: 0, launcher };
  simulation = await Simulation.up(plan);
});
afterAll(async () => {
  await simulation?.down();
  vi.unstubAllEnvs();
});

const client = (host: string) => agentClient({ socketPath: `${readMarker(folder)?.runFolder}/${host}/agent.sock` });
const hostsOf = ({ guests }: SimulationStatus) => guests.map(executingOn);

async function healed(): Promise<SimulationStatus> {
  await simulation.handle({ kind: "heal" });
  const isMeshed = ({ hosts }: SimulationStatus) => hosts.every(({ said }) => said?.hears.length === 2);
  return simulation.until("the fleet is complete", (now) => isUp(now) && isMeshed(now), timeoutMs);
}

/** The time since the last contact returns to 0 whenever a frame gets past the cut. */
async function secondsWithout(host: string, peer: string): Promise<number> {
  const [status] = (await client(host).status()).items;
  return status?.unheard.find((each) => each.host === peer)?.age_seconds ?? 0;
}

const cut = (from: string, to: string, oneWay: boolean): ControlRequest => ({ kind: "cut", from, to, oneWay });

it.each<[string, ControlRequest[]]>([
  ["a partition", [{ kind: "partition", groups: [["h1", "h3"], ["h2"]] }]],
  ["two cut links", [cut("h1", "h2", false), cut("h2", "h3", false)]],
  ["two links that are cut in one direction", [cut("h2", "h1", true), cut("h2", "h3", true)]],
])("%s keeps a host from its peers and from its lease until the heal", async (_, faults) => {
  await healed();
  for (const fault of faults) await simulation.handle(fault);
  for (const host of ["h1", "h3"])
    await expect.poll(() => secondsWithout(host, "h2"), { timeout: timeoutMs }).toBeGreaterThan(lastingSeconds);
  const now = simulation.status();
  expect(now.hosts.find(({ name }) => name === "h2")?.said?.leaseRemainingMs).toBe(0);
  expect(hostsOf(now).flat()).not.toContain("h2");
  expect(now.overlap.totalMs).toBe(0);
});

it("names the cut-off host in the incidents of every host", async () => {
  await healed();
  await simulation.handle({ kind: "partition", groups: [["h1"], ["h2", "h3"]] });
  const newest = async (host: string) => (await client(host).incidents({})).items.at(-1)?.title;
  await expect.poll(() => newest("h1")).toBe("h1 could no longer reach a quorum");
  await simulation.until("h1 runs no guest", (now) => hostsOf(now).every(([host = "h1"]) => host !== "h1"), timeoutMs);
  await healed();
  for (const host of hostNames(3))
    await expect.poll(() => newest(host)).toMatch(/^Failover: h1 became unreachable; \d guests? started again$/);
});

it("carries a live migration over its links", async () => {
  const [[from] = []] = hostsOf(await healed());
  const to = from === "h1" ? "h3" : "h1";
  const config = join(folder, to, "config.yaml");
  const args = [launcher, "move", "web1", "--to", to, "--operator", "ann", "--config", config];
  await promisify(execFile)(process.execPath, args);
  const codes = async () => (await client(to).events({ guest: "web1" })).items.map(({ code }) => code);
  await expect.poll(codes).toContain("MOVED");
});
