import { type Guard, guardRules, permitOf, type StopVerdict } from "@berth/claims";
import type { Scheduled } from "../time/event-queue.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";

/** The poll intervals of `deploy/feed-watchdog.sh`, and how long it keeps a device armed for an empty list. */
const pollMs = { idle: 100, armed: 250 };
const lingerMs = 3_000;

/** Simulates a watchdog device together with the process that feeds it. */
export class WatchdogFeeder {
  /** A number is the device's timeout. Undefined stands for `watchdog: none`. */
  readonly guard: Guard | undefined;
  verdict: StopVerdict | undefined;
  isArmed = false;
  readonly #machine: ProcessHost;
  readonly #ports: HostPorts;
  /** True time of the last feed; undefined while the device is closed. */
  #fedMs: number | undefined;
  #neededMs = 0;
  #timer: Scheduled | undefined;

  constructor(machine: ProcessHost, ports: HostPorts, guard: Guard | undefined) {
    this.#machine = machine;
    this.#ports = ports;
    this.guard = guard;
  }

  /** The real process polls all the time. This one rests while the device is closed, until the list changes. */
  wake(): void {
    if (typeof this.guard !== "number" || !this.#isNeeded()) return;
    this.#timer ??= this.#ports.queue.after(pollMs.idle, this.#poll, this.guard);
  }

  powerOff(): void {
    this.#ports.queue.cancel(this.#timer);
    this.#timer = undefined;
    this.#fedMs = undefined;
    this.verdict = undefined;
    this.isArmed = false;
  }

  /** The device's timer does not run while the machine is suspended. */
  thaw(): void {
    if (this.#fedMs !== undefined) this.#fedMs = this.#ports.queue.nowMs;
  }

  readonly #poll = (timeoutMs: number): void => {
    const { queue } = this.#ports;
    const dueMs = () => (this.#fedMs ?? Number.POSITIVE_INFINITY) + timeoutMs;
    this.#timer = undefined;
    if (!this.#machine.frozen) {
      if (queue.nowMs >= dueMs()) {
        this.#ports.log(this.#machine.name, "the watchdog device was not fed and resets the host");
        this.#ports.resetHost(this.#machine.node);
        return;
      }
      const isNeeded = this.#isNeeded();
      if (isNeeded) this.#neededMs = queue.nowMs;
      this.isArmed = isNeeded && this.#mayFeed(timeoutMs);
      if (queue.nowMs > this.#neededMs + lingerMs) this.#fedMs = undefined;
      else if (this.isArmed || (!isNeeded && this.#fedMs !== undefined)) this.#fedMs = queue.nowMs;
      if (!isNeeded && this.#fedMs === undefined) return;
    }
    const nextMs = Math.min(queue.nowMs + pollMs.armed, this.#machine.frozen ? Number.POSITIVE_INFINITY : dueMs());
    this.#timer = queue.at(nextMs, this.#poll, timeoutMs);
  };

  #isNeeded(): boolean {
    const { feed, tools } = this.#machine;
    const permit = feed && permitOf(feed);
    return permit !== undefined && permit.leaseEndMs > 0 && (permit.hasGuests || tools.hasAny);
  }

  #mayFeed(timeoutMs: number): boolean {
    const { feed, extendedLease } = this.#machine;
    if (feed === undefined) return false;
    const own = permitOf(feed);
    const permit = { ...own, leaseEndMs: Math.max(own.leaseEndMs, extendedLease?.deadline.bootMs ?? 0) };
    const { bootMs } = this.#machine.now();
    const { feedsForLease, feedsForVerdict } = this.#ports.builds.guard ?? guardRules;
    return (
      feedsForLease(permit, timeoutMs, bootMs) ||
      (this.verdict !== undefined && feedsForVerdict(permit, this.verdict, bootMs))
    );
  }
}
