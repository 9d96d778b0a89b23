/** A host that cannot start a guest does not claim it, and fences nobody for it. Read from what the host sends. */
import type { Message } from "@berth/claims";
import type { Notice } from "../data/state-record.ts";
import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { ViolationCode } from "./violation.ts";

interface Dependencies {
  readonly queue: EventQueue;
  readonly guests: readonly string[];
  /** A claim that began before the obstacle was found has ended after this long. */
  readonly graceMs: number;
  readonly report: (code: ViolationCode, text: string) => void;
}

export class ObstacleOracle {
  readonly #deps: Dependencies;
  /** By life of an agent, and by guest: since when it has reported an obstacle and had no copy, which it would have to claim to hand it on. */
  readonly #sinceMs = new WeakMap<object, Map<string, number>>();
  readonly #runs = new Set<string>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  notified({ agent, hypervisor }: Machine, notice: Notice): void {
    if (notice.kind !== "readiness" || agent === undefined) return;
    const before = this.#sinceMs.get(agent);
    const absent = notice.obstacles.filter(({ guest }) => !hypervisor.processes.has(guest));
    this.#sinceMs.set(agent, new Map(absent.map(({ guest }) => [guest, before?.get(guest) ?? notice.atMs])));
  }

  sent(from: Machine, message: Message): void {
    const { guests, report } = this.#deps;
    if (message.kind === "fence" && message.confirmedBy === undefined) {
      if (guests.every((guest) => this.#isObstructed(from, guest)))
        report("CLAIMED_UNREADY", `${from.name} can start no guest, and fences ${message.host}`);
    }
    if (message.kind !== "accept") return;
    for (const { guest, value } of message.values) {
      const run = `${guest} ${value.runId.split("\t", 1)[0]}`;
      if (value.owner !== from.identity || this.#runs.has(run)) continue;
      this.#runs.add(run);
      if (this.#isObstructed(from, guest))
        report("CLAIMED_UNREADY", `${from.name} cannot start ${guest}, and claims it`);
    }
  }

  #isObstructed({ agent, hypervisor }: Machine, guest: string): boolean {
    const sinceMs = agent && this.#sinceMs.get(agent)?.get(guest);
    const { queue, graceMs } = this.#deps;
    return sinceMs !== undefined && queue.nowMs - sinceMs > graceMs && !hypervisor.processes.has(guest);
  }
}
