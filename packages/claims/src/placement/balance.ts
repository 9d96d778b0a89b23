/**
 * Rebalances guests after maintenance. The first moves repair broken affinity rules. Each further move breaks none,
 * and lowers the fuller of two hosts: first by measured CPU load, if there is any, then by promised memory, and then by
 * the number of guests. No guest moves twice. So balancing terminates and cannot oscillate.
 */

import type { GuestId, HostId } from "../base/types.ts";
import { betterHost, rulesBrokenBy } from "./broken-rules.ts";
import { busyMinutes, CpuLedger, type MeasuredLoad, overloadedAbove, relievingBelow } from "./cpu-ledger.ts";
import { type HostLoad, hostLoadsOf } from "./host-load.ts";
import { conditions, guestOrder, suitability } from "./placement-rules.ts";
import { migratingLive, type PlacementGuest, type PlacementSnapshot } from "./snapshot.ts";

/** A host sheds guests while its promised memory is more than ten percentage points above the fleet's mean. */
const fullnessAbove = 0.1;
/** A host also sheds guests above this multiple of its share of them, because small guests barely affect memory. */
const shareAbove = 1.25;

export interface BalanceMove {
  readonly guest: GuestId;
  readonly from: HostId;
  readonly to: HostId;
  readonly why: string;
}

interface Measure {
  /** The host's level, optionally with `guest` added or removed. */
  readonly level: (hostLoad: HostLoad, guest?: PlacementGuest, by?: 1 | -1) => number;
  readonly isOver: (hostLoad: HostLoad) => boolean;
  readonly allows: (guest: PlacementGuest, from: HostLoad, to: HostLoad) => boolean;
  readonly why: (hostLoad: HostLoad) => string;
}

const unmeasured: MeasuredLoad = { hosts: new Map(), guests: new Map() };

/** The hosts that may give and take guests, as they are after the moves so far. */
class Rebalancing {
  readonly moves: BalanceMove[] = [];
  readonly hostLoads: readonly HostLoad[];
  readonly cpu: CpuLedger;

  constructor(snapshot: PlacementSnapshot, measured: MeasuredLoad) {
    this.hostLoads = [...hostLoadsOf({ ...snapshot, guests: snapshot.guests.map(migratingLive) }).values()].filter(
      ({ of }) => of.closed === undefined && !of.isHeld && of.weight > 0 && of.capacityKib > 0,
    );
    this.cpu = new CpuLedger(measured, snapshot.guests);
  }

  move(guest: PlacementGuest, from: HostLoad, to: HostLoad, why: string): void {
    this.moves.push({ guest: guest.guest, from: from.of.host, to: to.of.host, why });
    from.remove(guest);
    to.add({ ...guest, isPinned: true });
    this.cpu.move(guest.guest, from.of.host, to.of.host);
  }
}

/** Returns the moves that balance the fleet, in order; none if it is balanced enough. */
export function balance(snapshot: PlacementSnapshot, measured = unmeasured): readonly BalanceMove[] {
  const rebalancing = new Rebalancing(snapshot, measured);
  const { hostLoads, cpu } = rebalancing;
  repairRules(rebalancing);
  for (const measure of [cpuMeasure(cpu), ...promiseMeasures(hostLoads, cpu)]) {
    const stuck = new Set<HostLoad>();
    for (;;) {
      const over = hostLoads.filter((hostLoad) => !stuck.has(hostLoad) && measure.isOver(hostLoad));
      const [from] = over.sort((a, b) => measure.level(b) - measure.level(a));
      if (from === undefined) break;
      const move = bestMove(from, hostLoads, measure);
      if (move === undefined) stuck.add(from);
      else rebalancing.move(move.guest, from, move.to, measure.why(from));
    }
  }
  return rebalancing.moves;
}

function repairRules(rebalancing: Rebalancing): void {
  const { hostLoads } = rebalancing;
  for (const from of hostLoads) {
    // Of two guests that must be apart, the one that also prefers another host should be the one that moves.
    const broken = (guest: PlacementGuest) => rulesBrokenBy(guest, from);
    const candidates = [...from.guests].filter((guest) => guest.isPinned !== true && broken(guest).length > 0);
    const prefersHost = ({ wishes }: PlacementGuest) =>
      Number(wishes.prefer?.some((key) => from.of.prefers.has(key)) === true);
    for (const guest of candidates.sort(
      (a, b) => broken(b).length - broken(a).length || prefersHost(a) - prefersHost(b) || guestOrder(b, a),
    )) {
      const [rule] = broken(guest);
      const to = rule === undefined ? undefined : betterHost(guest, from, hostLoads);
      if (to !== undefined) rebalancing.move(guest, from, to, `${guest.guest} on ${from.of.host} breaks ${rule}`);
    }
  }
}

const percent = (share: number) => `${Math.round(share * 100)} %`;

function cpuMeasure(cpu: CpuLedger): Measure {
  const level: Measure["level"] = ({ of }, guest, by) => cpu.busy(of.host, guest?.guest, by) ?? Number.MAX_VALUE;
  return {
    level,
    isOver: ({ of }) => cpu.isOverloaded(of.host),
    allows: (guest, from, to) =>
      cpu.mayRelieve(guest.guest, from.of.host) &&
      level(to, guest) < relievingBelow &&
      !cpu.wouldOverload(guest.guest, to.of.host),
    why: ({ of }) =>
      `the CPUs of ${of.host} have been over ${percent(overloadedAbove)} busy for ${busyMinutes} minutes`,
  };
}

function promiseMeasures(hostLoads: readonly HostLoad[], cpu: CpuLedger): readonly Measure[] {
  const mean = hostLoads.reduce((sum, hostLoad) => sum + hostLoad.fullness(), 0) / hostLoads.length;
  // A move that overloaded its destination would be undone by the next run.
  const allows: Measure["allows"] = (guest, from, to) =>
    to.fullness(guest.memoryKib) <= from.fullness() && !cpu.wouldOverload(guest.guest, to.of.host);
  return [
    {
      level: (hostLoad, guest, by = 1) => hostLoad.fullness(by * (guest?.memoryKib ?? 0)),
      isOver: (hostLoad) => hostLoad.fullness() > mean + fullnessAbove,
      allows,
      why: (hostLoad) =>
        `${hostLoad.of.host} has ${percent(hostLoad.fullness())} of its memory assigned, the mean is ${percent(mean)}`,
    },
    {
      level: ({ guests, share }, guest, by = 1) => (guests.size + (guest === undefined ? 0 : by)) / share,
      isOver: ({ guests, share }) => guests.size / share > shareAbove,
      allows,
      why: ({ of, guests, share }) => `${of.host} has ${guests.size} guests, its share is ${Math.round(share)}`,
    },
  ];
}

/** Returns the move that minimizes the level of the fuller of the two hosts. */
function bestMove(from: HostLoad, hostLoads: readonly HostLoad[], { level, allows }: Measure) {
  let found: { readonly guest: PlacementGuest; readonly to: HostLoad } | undefined;
  let lowest = level(from);
  const emptiestFirst = hostLoads.filter((hostLoad) => hostLoad !== from).sort((a, b) => level(a) - level(b));
  for (const guest of [...from.guests]
    .filter(({ isPinned }) => isPinned !== true)
    .sort(guestOrder)
    .reverse())
    for (const to of emptiestFirst) {
      const fuller = Math.max(level(from, guest, -1), level(to, guest));
      if (fuller < lowest && allows(guest, from, to) && isNoWorse(guest, from, to))
        [lowest, found] = [fuller, { guest, to }];
    }
  return found;
}

/** The destination may run the guest, and suits it no less. */
function isNoWorse(guest: PlacementGuest, from: HostLoad, to: HostLoad): boolean {
  if (!conditions.every(({ holds }) => holds(to, guest))) return false;
  from.remove(guest);
  const suffers = suitability
    .map(({ cost }) => cost(guest))
    .some((costOf) => costOf !== undefined && costOf(to) > costOf(from));
  from.add(guest);
  return !suffers;
}
