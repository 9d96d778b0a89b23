/** Measures how the cost of one host with 30 guests grows with the rest of its fleet. */
import { type Profile, profiles } from "@berth/claims";
import type { CaseInit, CaseResult } from "./case-types.ts";
import type { Target } from "./figures.ts";
import { median } from "./fleet-figures.ts";
import { ProcessFleet } from "./process-fleet.ts";
import { bySize } from "./size.ts";
import { peakMib, timesOf } from "./usage.ts";

export async function* growthCase(init: CaseInit): AsyncGenerator<CaseResult> {
  const guests = init.size === "tiny" ? 40 : 1_000;
  const idleSeconds = bySize(init.size, 1, 60, 120);
  const small = await measureHost(init, 3, guests / 10, idleSeconds);
  const large = await measureHost(init, 3, guests, idleSeconds);
  const unit = `x at ${guests / 10} guests`;
  const targets: Target[] = [
    { what: `idle agent's CPU time, ${guests} guests`, limit: 1.2, seen: large.idle / small.idle, unit },
    { what: `agent's peak memory, ${guests} guests`, limit: 1.6, seen: large.peak / small.peak, unit },
    { what: `CPU time of berth set, ${guests} guests`, limit: 2.5, seen: large.set / small.set, unit },
  ];
  yield { targets, notes: [small.note, large.note] };
}

/** Both fleets have the profile `wan`. With `lan`, 16 agents on two cores keep losing each other, and adopt no guests. */
export async function* widthCase(init: CaseInit): AsyncGenerator<CaseResult> {
  const [guests, hosts, profile] = init.size === "tiny" ? [40, 4, profiles.lan] : [1_000, 16, profiles.wan];
  const narrow = await measureHost(init, 3, guests, 0, profile);
  const wide = await measureHost(init, hosts, guests, 0, profile);
  const what = `CPU time of berth set, ${hosts} hosts`;
  yield {
    targets: [{ what, limit: 1.5, seen: wide.set / narrow.set, unit: "x at 3" }],
    notes: [narrow.note, wide.note],
  };
}

async function measureHost(
  { directory, size }: CaseInit,
  hosts: number,
  guests: number,
  idleSeconds: number,
  profile?: Profile,
) {
  await using fleet = await ProcessFleet.start(directory, hosts - 1, true, guests, size === "tiny" ? 2 : 30, profile);
  await fleet.push(guests);
  await fleet.untilRecorded(guests);
  await fleet.untilRecordsNamed();
  if (size !== "tiny") await fleet.untilSteady();
  const pid = fleet.hosts[0]?.daemons.running("agent")?.pid ?? 0;
  const read = () => ({
    agent: timesOf(pid).ownSeconds + timesOf(pid).childSeconds,
    command: timesOf(process.pid).childSeconds,
  });
  const pass = (seconds: number) => fleet.measure("agent", size === "tiny" ? 0 : seconds);
  const rounds = [];
  for (let round = 0; round < bySize(size, 1, 3, 3); round += 1) {
    const before = read();
    await fleet.berthAtTerminal(`set guest-${round} --memory 256M --timeout 10m`);
    await pass(2);
    rounds.push({ agent: read().agent - before.agent, command: read().command - before.command });
    // The thread that edits the policy ends after ten seconds, so each command starts its own.
    await pass(10);
  }
  if (idleSeconds > 0) await pass(15);
  const [idle = Number.NaN] = (await fleet.measure("agent", idleSeconds)).cores;
  const [agent, command] = [median(rounds.map((each) => each.agent)), median(rounds.map((each) => each.command))];
  const peak = peakMib(pid);
  const idleText = idleSeconds > 0 ? `, and uses ${(60 * idle).toFixed(2)} CPU seconds in an idle minute` : "";
  const note = `${hosts} hosts and ${guests} guests: berth set costs the command ${command.toFixed(2)} and the agent ${agent.toFixed(2)} CPU seconds. The agent peaks at ${peak.toFixed(0)} MiB${idleText}.`;
  return { idle, peak, set: agent + command, note };
}
