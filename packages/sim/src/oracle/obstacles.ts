/** Checks from a host's messages that it neither claims a guest it cannot start nor fences another host for it. */
import type { Message, StartObstacle } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { ViolationCode } from "./violation.ts";

interface Dependencies {
  readonly queue: EventQueue;
  readonly guests: readonly string[];
  /** Time allowed for completing a claim that began before the obstacle was found. */
  readonly graceMs: number;
  readonly report: (code: ViolationCode, text: string) => void;
}

export class ObstacleOracle {
  readonly #deps: Dependencies;
  /**
   * By agent run and guest: since when the agent has reported an obstacle while having no copy. With a copy it would
   * have to claim the guest to hand it over.
   */
  readonly #sinceMs = new WeakMap<object, Map<string, number>>();
  readonly #runs = new Set<string>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  reported({ agent, hypervisor }: Machine, obstacles: readonly StartObstacle[]): void {
    if (agent === undefined) return;
    const { nowMs } = this.#deps.queue;
    const before = this.#sinceMs.get(agent);
    const absent = obstacles.filter(({ guest }) => !hypervisor.processes.has(guest));
    this.#sinceMs.set(agent, new Map(absent.map(({ guest }) => [guest, before?.get(guest) ?? nowMs])));
  }

  sent(from: Machine, message: Message): void {
    const { guests, report } = this.#deps;
    // A host fences its own earlier incarnation in order to release that incarnation's claims.
    if (message.kind === "fence" && message.confirmedBy === undefined && message.host !== from.identity) {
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
