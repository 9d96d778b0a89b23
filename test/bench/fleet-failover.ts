/**
 * Benchmarks Berth on three private hosts: the time from a power cut until the guest ticks on another host, and the
 * time from healing a partition with a copy on each side until one copy remains.
 */

import { writeFileSync } from "node:fs";
import { Fleet, type ProfileName } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import type { GuestDisk } from "../support/fleet/fleet-policy.ts";
import { executingOn, overlapsOf, type RunRecord, timeToExactlyOne } from "../support/fleet/run-record.ts";

export interface FailoverTimes {
  readonly takeovers: readonly number[];
  /** Milliseconds in which a guest executed on two hosts; must be 0. */
  readonly overlapMs: number;
  /** Times that libvirt alone takes to start the same guest, which are a lower bound for a failover. */
  readonly startsAlone: readonly number[];
}

export const guests = ["web1", "web2", "db1"];

/** Cuts the power of a guest's host `runs` times, and reboots the host each time. Yields after each run. */
export async function* measureFailover(profile: ProfileName, runs: number): AsyncGenerator<FailoverTimes> {
  await using fleet = await Fleet.start({ profile, guests: guests.map((name) => ({ name })) });
  await fleet.settled(guests, { withinMs: 60_000 });
  const startsAlone = await timeStarts(await fleet.ownerOf("web1"), "web1");
  const takeovers: number[] = [];
  for (let run = 0; run < runs; run += 1) {
    takeovers.push(await timeFailover(fleet, (run + 0.5) / runs));
    const { spans } = await fleet.recorder.look();
    yield { takeovers, startsAlone, overlapMs: overlapsOf(spans).reduce((sum, { ms }) => sum + ms, 0) };
  }
}

/** Alternates the same power cuts between a fleet of this checkout and a fleet of another. Yields after each pair. */
export async function* compareFailover(
  checkout: string,
  runs: number,
  disk?: GuestDisk,
): AsyncGenerator<Readonly<Record<"current" | "other", readonly number[]>>> {
  const init = { profile: "lan", guests: guests.map((name) => ({ name, ...(disk && { disk }) })) } as const;
  await using current = await Fleet.start(init);
  await using other = await Fleet.start({ ...init, checkout });
  for (const fleet of [current, other]) await fleet.calm(guests, 60_000);
  const times = { current: [] as number[], other: [] as number[] };
  for (let run = 0; run < runs; run += 1) {
    times.current.push(await timeFailover(current, (run + 0.5) / runs));
    times.other.push(await timeFailover(other, (run + 0.5) / runs));
    yield times;
  }
}

/**
 * Times one failover. Lease renewals are aligned to the wall clock, so a cut that directly follows the previous
 * failover would always fall in the same part of the renewal period and bias the result by up to half a period.
 *
 * @param phase where in the renewal period the power is cut, from 0 to 1
 */
export async function timeFailover(fleet: Fleet, phase: number): Promise<number> {
  await fleet.until("every voter is past its quarantine", () => votersPastQuarantine(fleet), { withinMs: 60_000 });
  const victim = await fleet.ownerOf("web1");
  const { renewMs } = fleet.profile;
  await fleet.pass(((1 + phase) * renewMs - (Date.now() % renewMs)) % renewMs);
  const cutMs = await victim.powerCut();
  const isElsewhere = (record: RunRecord) => executingOn(record, "web1").some((host) => host !== victim.name);
  const record = await fleet.until("web1 executes elsewhere", isElsewhere, { withinMs: 60_000 });
  const first = record.spans.filter(({ guest, host, open }) => guest === "web1" && host !== victim.name && open);
  await victim.boot();
  await fleet.calm(guests, 60_000);
  return Math.min(...first.map(({ fromMs }) => fromMs)) - cutMs;
}

/** Times five starts of a renamed clone of the guest, with Berth's hook removed. */
async function timeStarts(host: FleetHost, guest: string): Promise<readonly number[]> {
  const definition = await host.libvirtd.virsh("dumpxml", "--inactive", guest);
  const clone = definition
    .replace(`<name>${guest}<`, "<name>twin<")
    .replace(/<uuid>.*<\/uuid>/, "")
    .replace(/<metadata>[\s\S]*<\/metadata>/, "");
  writeFileSync(host.libvirtd.outsidePath("/run/twin.xml"), clone);
  host.setHook(false);
  const times: number[] = [];
  for (let run = 0; run < 5; run += 1) {
    const began = performance.now();
    await host.libvirtd.virsh("create", "--paused", "/run/twin.xml");
    times.push(performance.now() - began);
    await host.libvirtd.virsh("destroy", "twin");
  }
  host.setHook(true);
  return times;
}

export interface IsolationTimes {
  readonly withDisk: readonly number[];
  readonly without: readonly number[];
}

/** Partitions a guest's owner from the other hosts, `runs` times each with and without a shared disk. */
export async function* measureIsolation(profile: "fast" | "lan", runs: number): AsyncGenerator<IsolationTimes> {
  await using fleet = await Fleet.start({ profile, guests: [{ name: "db1", disk: "locked" }, { name: "web1" }] });
  const times = { withDisk: [] as number[], without: [] as number[] };
  for (let round = 0; round < runs; round += 1) {
    times.withDisk.push(await isolate(fleet, "db1"));
    times.without.push(await isolate(fleet, "web1"));
    yield times;
  }
}

async function isolate(fleet: Fleet, guest: string): Promise<number> {
  await fleet.calm(fleet.guests, 60_000);
  await fleet.until("every voter is past its quarantine", () => votersPastQuarantine(fleet), { withinMs: 60_000 });
  const owner = (await fleet.ownerOf(guest)).name;
  const others = fleet.hosts.map(({ name }) => name).filter((name) => name !== owner);
  const cutMs = await fleet.partition([owner], others);
  const isElsewhere = (record: RunRecord) => executingOn(record, guest).some((host) => others.includes(host));
  const { spans } = await fleet.until(`${guest} executes elsewhere`, isElsewhere, { withinMs: 60_000 });
  const first = spans.filter((span) => span.guest === guest && span.host !== owner && span.open);
  await fleet.heal();
  return Math.min(...first.map(({ fromMs }) => fromMs)) - cutMs;
}

/** A voter in quarantine may not fence, which would add up to a second to a failover after a host's return. */
async function votersPastQuarantine(fleet: Fleet): Promise<boolean> {
  const snapshots = await Promise.all(fleet.hosts.map((host) => host.snapshot()));
  return snapshots.every(({ claims: { voter } }) => voter !== undefined && voter.quarantineMs <= 0);
}

/**
 * Runs a gossip-mode guest on both sides of a partition, in a fleet of this checkout and in one of another, and times
 * each heal until one copy remains. The two partitions overlap, and end far enough apart not to disturb each other.
 */
export async function* compareDuplicate(
  checkout: string,
  partitionsMs: readonly number[],
): AsyncGenerator<Readonly<Record<"current" | "other", readonly number[]>>> {
  const init = { profile: "lan", guests: [{ name: "web1", meta: ["mode=gossip", "on_isolated=run"] }] } as const;
  await using current = await Fleet.start(init);
  await using other = await Fleet.start({ ...init, checkout });
  for (const fleet of [current, other]) await fleet.settled(["web1"], { withinMs: 60_000 });
  const times = { current: [] as number[], other: [] as number[] };
  for (const ms of partitionsMs) {
    const [ours, theirs] = await Promise.all([
      timeHeal(current, ms),
      other.pass(3_000).then(() => timeHeal(other, ms)),
    ]);
    times.current.push(ours);
    times.other.push(theirs);
    yield times;
  }
}

async function timeHeal(fleet: Fleet, partitionMs: number): Promise<number> {
  const owner = (await fleet.ownerOf("web1")).name;
  const others = fleet.hosts.map(({ name }) => name).filter((name) => name !== owner);
  await fleet.partition([owner], others);
  const runsTwice = (record: RunRecord) => executingOn(record, "web1").length === 2;
  await Promise.all([fleet.until("each side executes web1", runsTwice, { withinMs: 60_000 }), fleet.pass(partitionMs)]);
  const healMs = await fleet.heal();
  // Wait until the guest has settled, because on a busy machine a copy may miss ticks briefly and then continue.
  const record = await fleet.settled(["web1"], { withinMs: 60_000 });
  return timeToExactlyOne(record, "web1", healMs) ?? Number.NaN;
}
