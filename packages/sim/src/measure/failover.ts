import { grantMs, profiles } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import { Prng } from "../time/prng.ts";
import type { GuestSpec, ProfileName } from "../world/fleet-spec.ts";
import { World } from "../world/world.ts";
import { type MeasuredGuests, measuredFleet, measuredHosts, sixGuests } from "./measured-fleet.ts";
import { inSeconds, type Summary, summarize, table } from "./statistics.ts";

/** From a power cut until a guest executes elsewhere, with five hosts, three voters, six guests and starts of 0.4 s. */
export const failoverTargets: Readonly<
  Partial<Record<ProfileName, { readonly p50Ms: number; readonly p95Ms: number }>>
> = {
  lan: { p50Ms: 6000, p95Ms: 8000 },
  fast: { p50Ms: 4000, p95Ms: 5500 },
};

export interface Conditions {
  /** The share of all messages that are lost from the power cut on. @default 0 */
  readonly loss?: number;
  /** @default six guests without state records */
  readonly guests?: Pick<MeasuredGuests, "count"> & Pick<GuestSpec, "data">;
  /** Another checkout's simulator, which runs that checkout's protocol. */
  readonly world?: typeof World;
}

/** Each seed cuts the power of one host, in rotation, at a random point between two renewals. */
export function measureFailover(profile: ProfileName, seeds: number, conditions: Conditions = {}): Summary {
  const times: number[] = [];
  for (let seed = 1; seed <= seeds; seed++) times.push(...failoverTimes(profile, seed, conditions));
  return summarize(times);
}

function failoverTimes(
  profile: ProfileName,
  seed: number,
  { loss = 0, guests = { count: sixGuests.count }, world: Simulator = World }: Conditions,
): number[] {
  const leaseMs = grantMs(profiles[profile]);
  const cutMs = leaseMs + 20_000 + Prng.stream(seed, "cut").between(0, 5000);
  const victim = seed % measuredHosts;
  const { count, ...guest } = guests;
  const spec = measuredFleet(profile, seed, { ...sixGuests, count });
  const lasting = { atMs: cutMs, forMs: 10 * leaseMs };
  const faults: Fault[] = [{ ...lasting, kind: "power-loss", host: victim }];
  if (loss > 0) faults.push({ ...lasting, kind: "weather", loss, duplicate: 0, late: 0, lateMs: 0 });
  const world = new Simulator(
    { ...spec, guests: spec.guests.map((each) => ({ ...each, ...guest })), faults },
    { steadyHypervisors: true },
  );
  world.runUntil(cutMs - 1);
  const lost = spec.guests.filter(({ name }) =>
    world.oracle.executions.copiesOf(name).some((copy) => copy.node === victim),
  );
  const waiting = new Set(lost.map(({ name }) => name));
  const times: number[] = [];
  world.oracle.onExecution = (guest, node, executing) => {
    if (executing && node !== victim && waiting.delete(guest)) times.push(world.queue.nowMs - cutMs);
  };
  world.runUntil(cutMs + 8 * leaseMs);
  for (const _ of waiting) times.push(Number.POSITIVE_INFINITY);
  return times;
}

export function reportFailover(print: (line: string) => void, seeds = 60): boolean {
  let met = true;
  const rows = (Object.keys(profiles) as ProfileName[]).map((profile) => {
    const { count, p50, p95, max } = measureFailover(profile, seeds);
    const target = failoverTargets[profile];
    const good = target === undefined || (p50 <= target.p50Ms && p95 <= target.p95Ms);
    met &&= good;
    const wanted =
      target === undefined ? "-" : `${target.p50Ms / 1000} / ${target.p95Ms / 1000} s${good ? "" : " MISSED"}`;
    return [profile, String(count), inSeconds(p50), inSeconds(p95), inSeconds(max), wanted];
  });
  print(
    `Failover, from power cut to executing elsewhere (5 hosts, 3 voters, 6 guests, starts of 0.4 s, seeds 1 to ${seeds})`,
  );
  print(table(["profile", "failovers", "p50", "p95", "max", "target p50 / p95"], rows));
  return met;
}
