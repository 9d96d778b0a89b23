import type { GuestProcess } from "../host/guest-process.ts";
import type { EventQueue } from "../time/event-queue.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ViolationCode } from "./violation.ts";

/**
 * Counts the executing copies of each guest. At most one copy is Berth's main guarantee, so it is checked on the
 * processes themselves, independently of claims, leases and agents' state.
 *
 * Four kinds of copies are not caused by the protocol, and are counted separately instead of as a violation:
 * - `hand`: an operator started or resumed the copy with virsh.
 * - `before-the-fleet`: the copy ran before the fleet existed. That excuses a second copy only if the guest had two
 *   that the protocol did not start, because the fleet may then adopt the other one and fail it over.
 * - `wake-up`: its host has just woken, and it runs until the dead-man's first poll. The exemption ends after
 *   `wakeGraceMs` (one poll and K).
 * - `gossip`: the copy started in gossip mode, and policy has changed since. It counts once its host has claimed it,
 *   and must stop when the lease expires regardless.
 */
export type Exemption = "hand" | "before-the-fleet" | "wake-up" | "gossip";

/** A period in which two copies executed. The cause `protocol` is a violation; any other cause is an exemption. */
export interface Overlap {
  readonly guest: string;
  readonly cause: Exemption | "protocol";
  readonly forMs: number;
}

export interface Copy {
  readonly node: number;
  readonly process: GuestProcess;
  readonly sinceMs: number;
  /** Why the copy is not attributed to the protocol, or undefined if it is. */
  exemption: Exemption | undefined;
}

interface Running {
  readonly copies: Copy[];
  readonly isGossip: () => boolean;
  overlapSinceMs: number;
  /** Whether an exempt copy has begun beside one that predates the fleet. */
  hadForeignDuplicate?: true;
}

export class ExecutionOracle {
  readonly overlaps: Overlap[] = [];
  #guests = new Map<string, Running>();
  #queue: EventQueue;
  #nodeName: (node: number) => string;
  #report: (code: ViolationCode, text: string) => void;

  constructor(
    queue: EventQueue,
    nodeName: (node: number) => string,
    report: (code: ViolationCode, text: string) => void,
  ) {
    this.#queue = queue;
    this.#nodeName = nodeName;
    this.#report = report;
  }

  isGossip(guest: string): boolean {
    return this.#guests.get(guest)?.isGossip() === true;
  }

  /** @param isGossip whether policy currently allows the guest to run twice */
  addGuest(guest: string, isGossip: () => boolean): void {
    this.#guests.set(guest, { copies: [], isGossip, overlapSinceMs: 0 });
  }

  copiesOf(guest: string): readonly Copy[] {
    return this.#guests.get(guest)?.copies ?? [];
  }

  began(node: number, process: GuestProcess, exemption: Exemption | undefined): Copy {
    const running = this.#running(process.guest);
    const copy: Copy = { node, process, sinceMs: this.#queue.nowMs, exemption };
    const isForeign = exemption !== undefined && exemption !== "wake-up";
    if (isForeign && running.copies.some(predatesFleet)) running.hadForeignDuplicate = true;
    running.copies.push(copy);
    if (running.copies.length === 2) running.overlapSinceMs = this.#queue.nowMs;
    this.#check(process.guest);
    return copy;
  }

  ended(process: GuestProcess): void {
    const running = this.#running(process.guest);
    const at = running.copies.findIndex((copy) => copy.process === process);
    if (at < 0) return;
    if (running.copies.length === 2) this.#noteOverlap(process.guest, running);
    running.copies.splice(at, 1);
  }

  endExemption(copy: Copy): void {
    if (copy.exemption === undefined) return;
    copy.exemption = undefined;
    this.#check(copy.process.guest);
  }

  close(): void {
    for (const [guest, running] of this.#guests) if (running.copies.length >= 2) this.#noteOverlap(guest, running);
  }

  #running(guest: string): Running {
    return entryOf(this.#guests, guest, () => ({ copies: [], isGossip: () => true, overlapSinceMs: 0 }));
  }

  #check(guest: string): void {
    const running = this.#running(guest);
    if (running.isGossip() || running.copies.length < 2) return;
    const counted = running.copies.filter(
      (copy) => copy.exemption === undefined || (predatesFleet(copy) && !running.hadForeignDuplicate),
    );
    if (counted.length < 2) return;
    const where = counted.map((copy) => this.#nodeName(copy.node)).join(" and ");
    this.#report("TWO_COPIES", `${guest} executes on ${where} at the same time`);
  }

  #noteOverlap(guest: string, running: Running): void {
    const forMs = this.#queue.nowMs - running.overlapSinceMs;
    const exempt = running.copies.find((copy) => copy.exemption !== undefined);
    this.overlaps.push({ guest, cause: running.isGossip() ? "gossip" : (exempt?.exemption ?? "protocol"), forMs });
  }
}

function predatesFleet({ exemption }: Copy): boolean {
  return exemption === "before-the-fleet";
}
