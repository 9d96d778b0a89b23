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
  const small = await measureHost(init, 3, guests / 10);
  const large = await measureHost(init, 3, guests);
  const unit = `x at ${guests / 10} guests`;
  const targets: Target[] = [
    { what: `agent's peak memory, ${guests} guests`, limit: 1.6, seen: large.peak / small.peak, unit },
    { what: `CPU time of berth set, ${guests} guests`, limit: 2.5, seen: large.set / small.set, unit },
  ];
  yield { targets, notes: [small.note, large.note] };
}

/** Claims are refreshed every 600 s, and 1,000 guests are checked every 400 s, so a shorter window can miss either. */
const idleSeconds = 600;

export async function* idleGrowthCase(init: CaseInit): AsyncGenerator<CaseResult> {
  const [guests, seconds] = init.size === "tiny" ? [40, 1] : [1_000, idleSeconds];
  await using small = await settledFleet(init, 3, guests / 10);
  await using large = await settledFleet(init, 3, guests);
  // An agent collects the garbage of the adoption after 15 idle seconds.
  if (init.size !== "tiny") await large.measure("agent", 30);
  const [few = Number.NaN, many = Number.NaN] = await Promise.all(
    [small, large].map(async (fleet) => 60 * ((await fleet.measure("agent", seconds)).cores[0] ?? Number.NaN)),
  );
  const what = `idle agent's CPU time, ${guests} guests`;
  yield {
    targets: [{ what, limit: 1.2, seen: many / few, unit: `x at ${guests / 10} guests` }],
    notes: [`${what}: ${many.toFixed(2)} against ${few.toFixed(2)} CPU seconds a minute, over ${seconds} s.`],
  };
}

/** Both fleets have the profile `wan`. With `lan`, 16 agents on two cores keep losing each other, and adopt no guests. */
export async function* widthCase(init: CaseInit): AsyncGenerator<CaseResult> {
  const [guests, hosts, profile] = init.size === "tiny" ? [40, 4, profiles.lan] : [1_000, 16, profiles.wan];
  const narrow = await measureHost(init, 3, guests, profile);
  const wide = await measureHost(init, hosts, guests, profile);
  const what = `CPU time of berth set, ${hosts} hosts`;
  yield {
    targets: [{ what, limit: 1.5, seen: wide.set / narrow.set, unit: "x at 3" }],
    notes: [narrow.note, wide.note],
  };
}

async function settledFleet({ directory, size }: CaseInit, hosts: number, guests: number, profile?: Profile) {
  await using starting = new AsyncDisposableStack();
  const options = { running: guests, onFirst: size === "tiny" ? 2 : 30, profile };
  const fleet = starting.use(await ProcessFleet.start(directory, hosts - 1, options));
  await fleet.push(guests);
  await fleet.untilRecorded(guests);
  await fleet.untilRecordsNamed();
  if (size !== "tiny") await fleet.untilSteady();
  starting.move();
  return fleet;
}

async function measureHost(init: CaseInit, hosts: number, guests: number, profile?: Profile) {
  const { size } = init;
  await using fleet = await settledFleet(init, hosts, guests, profile);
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
  const [agent, command] = [median(rounds.map((each) => each.agent)), median(rounds.map((each) => each.command))];
  const peak = peakMib(pid);
  const note = `${hosts} hosts and ${guests} guests: berth set costs the command ${command.toFixed(2)} and the agent ${agent.toFixed(2)} CPU seconds. The agent peaks at ${peak.toFixed(0)} MiB.`;
  return { peak, set: agent + command, note };
}
