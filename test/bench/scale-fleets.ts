/** The cases of `--only scale` that run many real agents. */

import { availableParallelism, setPriority } from "node:os";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import type { CaseInit, CaseResult } from "./case-types.ts";
import { median } from "./fleet-figures.ts";
import { sum } from "./plateau.ts";
import { ProcessFleet } from "./process-fleet.ts";
import { bySize } from "./size.ts";
import { receivedBytes } from "./usage.ts";
import { WorkLog } from "./work-log.ts";

export async function* massStartCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const { hosts, guests } = elevenHosts(size);
  await using fleet = await ProcessFleet.start(directory, hosts - 1);
  if (size !== "tiny") await fleet.untilSteady();
  const [lostBefore, cpuBefore] = [fleet.leasesLost, agentSeconds(fleet)];
  const ms = 1000 * (await fleet.promise(guests));
  await fleet.untilRecorded(guests);
  const prepares = sum((await Promise.all(fleet.hosts.map((host) => host.work()))).map((work) => work.prepares));
  const cpuMs = 1000 * (agentSeconds(fleet) - cpuBefore);
  const what = `start of ${guests} guests on ${hosts} agents`;
  yield {
    figures: [{ group: "scale", program: what, ms: [ms] }],
    notes: [
      `${what}: ${(cpuMs / hosts / guests).toFixed(1)} ms of CPU time per host and guest, and ${(prepares / guests).toFixed(2)} PREPAREs per guest.`,
    ],
    targets: [{ what: `${what}: leases lost`, limit: 0, seen: fleet.leasesLost - lostBefore, unit: "" }],
  };
}

function agentSeconds({ hosts }: ProcessFleet): number {
  return sum(hosts.map((host) => host.usage("agent")?.cpuSeconds ?? 0));
}

function elevenHosts(size: CaseInit["size"]) {
  return size === "tiny" ? { hosts: 3, guests: 10 } : { hosts: 11, guests: 1000 };
}

export async function* pushCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const { hosts, guests } = elevenHosts(size);
  await using fleet = await ProcessFleet.start(directory, hosts - 1);
  const tenth = await measurePushes(fleet, guests / 10, size);
  const large = await measurePushes(fleet, guests, size);
  yield {
    figures: [tenth, large].map(({ what, ms }) => ({ group: "scale", program: `${what}, until it runs`, ms })),
    notes: [tenth, large].map(
      ({ what, bytes }) => `${what}: ${(bytes / 1000).toFixed(1)} kB per host besides the policy.`,
    ),
    targets: [
      {
        what: `${large.what}: bytes per host`,
        limit: 1.5,
        seen: large.bytes / tenth.bytes,
        unit: `x at ${guests / 10} guests`,
      },
    ],
  };
}

/** The bytes are all that a host receives, less one copy of the policy and what it receives in as long an idle time. */
async function measurePushes(fleet: ProcessFleet, guests: number, size: CaseInit["size"]) {
  await fleet.push(guests);
  await fleet.untilAllRun(guests, 600_000);
  await fleet.untilRecorded(guests);
  if (size !== "tiny") await fleet.untilRecordsNamed();
  if (size !== "tiny") await fleet.untilSteady();
  // The first host signs the policy, and so does not receive it.
  const pids = fleet.hosts.slice(1).flatMap(({ daemons }) => daemons.running("agent")?.pid ?? []);
  const during = async (work: () => Promise<unknown>) => {
    const [before, beganMs] = [receivedBytes(pids), performance.now()];
    await work();
    await fleet.measure("agent", size === "tiny" ? 0 : 4);
    return { bytes: (receivedBytes(pids) - before) / pids.length, ms: performance.now() - beganMs };
  };
  const ms: number[] = [];
  const rounds = [];
  for (let added = 1; added <= bySize(size, 1, 3, 5); added += 1)
    rounds.push({
      idle: await during(async () => {}),
      push: await during(async () => ms.push(1000 * (await fleet.push(guests + added)))),
    });
  const idleRate = median(rounds.map(({ idle }) => idle.bytes / idle.ms));
  const policyBytes = JSON.stringify(newestDocument(fleet.hosts[0]?.stateDir ?? "")).length;
  const bytes = median(rounds.map(({ push }) => push.bytes - idleRate * push.ms)) - policyBytes;
  return { what: `push of one guest to ${fleet.hosts.length} hosts with ${guests}`, ms, bytes };
}

export function hostLossCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  return measureHostLoss({ directory, size }, bySize(size, 3, 11, 31), bySize(size, 10, 500, 2000));
}

/** The widest fleet whose agents keep the default profile, although they share the CPUs. */
export function lanLossCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  return measureHostLoss({ directory, size }, bySize(size, 3, 16, 16), bySize(size, 10, 320, 1000));
}

async function* measureHostLoss(
  { directory, size }: CaseInit,
  hosts: number,
  guests: number,
): AsyncGenerator<CaseResult> {
  const what = `${hosts} agents and ${guests} guests`;
  // The guests are adopted, because 31 agents that share two cores start only about one guest per second.
  await using fleet = await ProcessFleet.start(directory, hosts - 1, { running: guests });
  const log = new WorkLog(fleet);
  // This process stands in for the dead-man of most hosts, so it needs the same priority.
  if (size !== "tiny") setPriority(-20);
  if (size !== "tiny") await fleet.untilSteady();
  const promisedMs = performance.now();
  let startMs = 0;
  yield* log.during(`${what}, adoption`, async () => {
    await fleet.adopt(guests);
    await fleet.untilAllRun(guests, 300_000);
    startMs = performance.now() - promisedMs;
    await fleet.untilRecordsNamed();
  });
  // A saturated fleet also looks steady and settled, but its failover would measure the queue for the CPUs.
  let idleCores = 0;
  const hasSpareCpu = async () => {
    idleCores = sum((await fleet.measure("agent", size === "tiny" ? 1 : 10)).cores);
    return size === "tiny" || idleCores < availableParallelism() / 2;
  };
  await fleet.until("the agents leave half of the CPUs idle", 600_000, hasSpareCpu, () => `${idleCores} cores`);
  const lostAtStart = fleet.leasesLost;
  // The second host is a voter, which is the harder case.
  const [victim] = fleet.hosts.splice(1, 1);
  const [lostBefore, orphans] = [fleet.leasesLost, await victim?.runningGuests()];
  let [ms, cpuSeconds] = [0, 0];
  yield* log.during(`${what}, failover`, async () => {
    const [beganMs, cpuBefore] = [performance.now(), agentSeconds(fleet)];
    await victim?.stop();
    await fleet.untilAllRun(guests, 600_000);
    [ms, cpuSeconds] = [performance.now() - beganMs, agentSeconds(fleet) - cpuBefore];
  });
  yield {
    figures: [
      { group: "scale", program: `${what}: adoption`, ms: [startMs] },
      { group: "scale", program: `${what}: failover of a dead host's ${orphans}`, ms: [ms] },
    ],
    notes: [
      `${what}: ${lostAtStart} leases were lost while the fleet started and adopted its guests.`,
      `${what}: the agents together used ${idleCores.toFixed(2)} cores before the host died, and ${cpuSeconds.toFixed(0)} CPU seconds during the failover.`,
      ...log.notes,
    ],
    targets: [
      { what: `${what}, a host dies: other leases lost`, limit: 0, seen: fleet.leasesLost - lostBefore, unit: "" },
    ],
  };
}
