/** Fences Xen's guests, which are not processes: Xen itself pauses and destroys them, even without libvirtd. */
import type { CallOutcome, DeadManObservation, GuestId, ProcessIdentity } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { FenceDriver, NamedGuest, TrackedGuest } from "../fence-driver.ts";
import { domainOf, type XenDomain, Xl } from "./xl.ts";

/** How long a poll waits for pending pauses, so that it sees their effect. A Xen pause never waits for a disk. */
const pauseWaitMs = 1_000;

/** Listing Xen's guests takes time, so this driver receives all guests and delegates those that are not Xen's. */
export class XenFenceDriver implements FenceDriver {
  readonly #xl: Xl;
  readonly #rest: FenceDriver;
  readonly #pausing = new Set<Promise<unknown>>();
  readonly #killing = new Set<GuestId>();
  readonly #survivors = new Set<GuestId>();
  #domains: readonly XenDomain[] = [];
  #problem: string | undefined;

  constructor(deps: { readonly rest: FenceDriver; readonly xl?: Xl }) {
    this.#rest = deps.rest;
    this.#xl = deps.xl ?? new Xl();
    void this.#list();
  }

  get up(): boolean {
    return this.#problem === undefined;
  }

  get degraded(): readonly string[] {
    const own = this.up ? [] : [`Xen guests can be neither paused nor destroyed (${this.#problem})`];
    return [...own, ...this.#rest.degraded];
  }

  async poll(guests: readonly TrackedGuest[]): Promise<readonly DeadManObservation[]> {
    await settledWithin(pauseWaitMs, ...this.#pausing);
    const domains = await this.#list();
    const own: DeadManObservation[] = [];
    const others: TrackedGuest[] = [];
    for (const named of guests) {
      const domain = domainOf(domains ?? [], named.guest, named.uuid);
      // A guest that has stopped for a save may continue, so it counts as running.
      if (domain !== undefined)
        own.push({ guest: named.guest, state: domain.state === "paused" ? "paused" : "running" });
      else others.push(named);
    }
    const observations = others.length === 0 ? [] : await this.#rest.poll(others);
    if (domains !== undefined) return [...own, ...observations];
    return observations.map((observation) =>
      observation.state === "off" ? { ...observation, state: "unknown" } : observation,
    );
  }

  async suspend(named: NamedGuest): Promise<CallOutcome> {
    const pausing = this.#command("pause", named);
    this.#pausing.add(pausing);
    const outcome = await pausing;
    this.#pausing.delete(pausing);
    return outcome ?? this.#rest.suspend(named);
  }

  /** Xen guests hold no disk locks. */
  async releaseDisks(named: NamedGuest): Promise<CallOutcome> {
    return this.#known(named) === undefined ? this.#rest.releaseDisks(named) : "done";
  }

  async reacquireDisks(named: NamedGuest, staysPaused: boolean): Promise<CallOutcome> {
    return this.#known(named) === undefined ? this.#rest.reacquireDisks(named, staysPaused) : "done";
  }

  /** Also runs `xl`, so that the status reports a broken `xl` before it is needed. */
  recordStorage(guests: readonly TrackedGuest[]): void {
    void this.#list();
    this.#rest.recordStorage(guests);
  }

  severOrphans(): void {
    this.#rest.severOrphans?.();
  }

  sever(named: NamedGuest): void {
    this.#rest.sever(named);
  }

  /** Does not wait: a later poll shows that the guest is gone, and the next call reports whether this kill failed. */
  kill(named: NamedGuest, recorded: ProcessIdentity | undefined): CallOutcome {
    const { guest } = named;
    if (!this.#killing.has(guest)) {
      this.#killing.add(guest);
      void this.#command("destroy", named).then((outcome) => {
        this.#killing.delete(guest);
        if (outcome === "failed") this.#survivors.add(guest);
      });
    }
    const outcome = this.#known(named) === undefined ? this.#rest.kill(named, recorded) : "done";
    return this.#survivors.delete(guest) ? "failed" : outcome;
  }

  close(): Promise<void> {
    return this.#rest.close();
  }

  /** Pauses or destroys a Xen guest. Returns undefined for a guest of another hypervisor. */
  async #command(what: "pause" | "destroy", named: NamedGuest): Promise<CallOutcome | undefined> {
    const isFresh = (await this.#list()) !== undefined;
    const domain = this.#known(named);
    if (domain === undefined) return undefined;
    // Xen counts pauses, so a second pause would remain after the operator's `virsh resume` of the first.
    if (what === "pause" && isFresh && domain.state === "paused") return "done";
    return this.#xl.command(what, domain).then(
      () => "done",
      () => "failed",
    );
  }

  #known({ guest, uuid }: NamedGuest): XenDomain | undefined {
    return domainOf(this.#domains, guest, uuid);
  }

  async #list(): Promise<readonly XenDomain[] | undefined> {
    try {
      this.#domains = await this.#xl.domains();
      this.#problem = undefined;
      return this.#domains;
    } catch (error) {
      this.#problem = reasonOf(error);
      return undefined;
    }
  }
}
