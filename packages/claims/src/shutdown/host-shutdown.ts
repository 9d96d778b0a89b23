/**
 * Decides when a host may power off, alone or with the fleet (protocol, step 21).
 *
 * Guests need a lease until they are off. So hosts that leave together all stay until the last guest has stopped, and
 * keep the quorum and any replicated storage alive. No long lease is left behind to delay the next start.
 */

import { majority } from "../base/quorum.ts";
import type { ShutdownState, ShutdownView } from "../base/shutdown-state.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import { shutdownMsOf } from "../guests/actions.ts";
import type { GuestController } from "../guests/guest-controller.ts";
import type { GuestState } from "../guests/state.ts";
import { isActive } from "../guests/state.ts";
import { FleetShutdown } from "./fleet-shutdown.ts";
import { isPresent, reachesQuorum } from "./presence.ts";
import { handoverEndMs, stepMs } from "./stop-in-place.ts";
import { stopOrder } from "./stop-order.ts";

const pollMs = 250;
/** How long to wait for another host to begin its shutdown, after the fleet's order or this host's own power-off. */
const joinMs = { fleet: 15_000, host: 5_000 };
/** How long a host waits for a lease, without which its guests are paused and cannot shut down. */
const leaseWaitMs = 60_000;
/** Time for another host to claim and start a guest that was handed to it, for which it needs the quorum. */
const takeoverMs = 30_000;
const never = Number.POSITIVE_INFINITY;

export class HostShutdown {
  readonly fleet: FleetShutdown;
  readonly #guests: GuestController;
  /** The guests that this host has owned during the shutdown, each with the last time (boot time) that it did. */
  readonly #owned = new Map<GuestState, number>();
  #view: ShutdownView | undefined;
  #completeMs = never;
  #leasedMs = 0;
  nextMs = never;

  constructor(guests: GuestController, hasBooted: boolean, now: Now) {
    this.#guests = guests;
    this.fleet = new FleetShutdown(guests.context, hasBooted, now);
  }

  get view(): ShutdownView | undefined {
    return this.#view;
  }

  tick(now: Now): void {
    const { here } = this.#guests.context;
    this.fleet.tick(this.#completeMs, now);
    const order = this.fleet.order(now);
    const before = here.shutdown;
    if (order === undefined && !here.switchingOff && before === undefined) return;
    const hasChanged = (order !== undefined) !== before?.isFleetWide || here.switchingOff !== this.#view?.isPoweringOff;
    if (!hasChanged && now.bootMs < this.nextMs) return;
    if (order === undefined && !here.switchingOff) this.#end();
    else this.#advance(order, now);
    if (hasChanged) this.#guests.touchAll();
    if (hasChanged || here.shutdown?.stage !== before?.stage) this.#guests.hostDirty = true;
    if ((order !== undefined) !== (before?.isFleetWide === true)) this.#log(order !== undefined);
  }

  #end(): void {
    this.#guests.context.here.shutdown = undefined;
    this.#view = undefined;
    this.#owned.clear();
    this.#completeMs = never;
    this.nextMs = never;
  }

  #advance(order: ReturnType<FleetShutdown["order"]>, now: Now): void {
    const { here, all, holder } = this.#guests.context;
    if (here.shutdown === undefined || holder.isLeased(now)) this.#leasedMs = now.bootMs;
    const { dependents, levels } = stopOrder([...all.values()].flatMap(({ promise }) => promise ?? []));
    const state: ShutdownState = {
      sinceMs: here.shutdown?.sinceMs ?? now.bootMs,
      isFleetWide: order !== undefined,
      deadlineMs: order?.deadlineMs ?? never,
      dependents,
      levels: Math.max(1, ...levels.values()),
      stage: "stopping",
    };
    here.shutdown = state;
    const busy = [...all.values()].filter((g) => this.#isBusy(g, now));
    for (const g of busy) this.#owned.set(g, now.bootMs);
    if ((busy.length === 0 && here.observedOnce) || now.bootMs >= this.#giveUpMs(state, busy)) state.stage = "done";
    const hosts = this.#awaitedHosts(state, now);
    const isComplete = state.stage === "done" && hosts.length === 0;
    this.#completeMs = isComplete ? Math.min(this.#completeMs, now.bootMs) : never;
    const deadline = state.deadlineMs !== never && { remainingMs: Math.max(0, state.deadlineMs - now.bootMs) };
    this.#view = {
      ...(order && { fleet: { powersOff: order.powersOff, ...deadline } }),
      isPoweringOff: here.switchingOff,
      guests: busy.map(({ guest }) => guest),
      hosts,
      isComplete,
    };
    this.nextMs = now.bootMs + pollMs;
  }

  #isBusy(g: GuestState, now: Now): boolean {
    const { is } = g.claim;
    if (is === "adopting" || g.arrival !== undefined) return true;
    if (is === "owned" && (isActive(g) || g.action !== undefined || g.recordAwaited !== undefined)) return true;
    const isUnreported = is === "released" || (is === "owned" && g.isVersionPending && g.promise?.mode !== "gossip");
    return isUnreported && reachesQuorum(this.#guests.context, now);
  }

  #giveUpMs(state: ShutdownState, busy: readonly GuestState[]): number {
    const guestMs = Math.max(0, ...busy.map(shutdownMsOf)) + stepMs;
    const isExecuting = busy.some(({ observed }) => observed?.state === "running");
    // A guest that could be resumed only late, for example when the quorum returned, still gets its whole time.
    const begunMs = busy.flatMap(({ stoppingSinceMs }) => stoppingSinceMs ?? []);
    const plannedMs = handoverEndMs(this.#guests.context, state) + state.levels * guestMs;
    return Math.min(
      Math.max(plannedMs, Math.max(...begunMs) + guestMs),
      state.deadlineMs + stepMs,
      isExecuting ? never : this.#leasedMs + leaseWaitMs,
    );
  }

  #awaitedHosts({ isFleetWide, sinceMs, deadlineMs }: ShutdownState, now: Now): HostId[] {
    const { context } = this.#guests;
    const { self, gossip, membership, startupBarrier, rules } = context;
    const stageOf = (host: HostId) => gossip.store.reportOf(host)?.shutdown;
    const { voters } = membership.config;
    const staying = voters.filter(({ host }) => host !== self && !stageOf(host) && isPresent(context, host, now));
    const isQuorumLeaving = isFleetWide || staying.length < majority(voters.length);
    const mayJoin = now.bootMs < sinceMs + joinMs[isFleetWide ? "fleet" : "host"];
    if (!rules.shutdown.waitsForOthers(isQuorumLeaving || mayJoin) || now.bootMs >= deadlineMs + stepMs) return [];
    const successors = this.#successors(now);
    return startupBarrier.others.flatMap(({ host }) => {
      const stage = stageOf(host);
      const isAwaited = stage === undefined ? mayJoin || successors.has(host) : stage === "stopping";
      return isAwaited && isPresent(context, host, now) ? host : [];
    });
  }

  /** The hosts that have been handed a guest of this one, and do not run it yet. */
  #successors(now: Now): ReadonlySet<HostId> {
    const { store } = this.#guests.context.gossip;
    const hosts = new Set<HostId>();
    for (const [{ guest, known }, ownedMs] of this.#owned) {
      const host = known?.owner ?? known?.next;
      if (host === undefined || now.bootMs >= ownedMs + takeoverMs) continue;
      if (store.guest(guest).get(host)?.state !== "running") hosts.add(host);
    }
    return hosts;
  }

  #log(begins: boolean): void {
    this.#guests.context.outbox.log(
      begins
        ? {
            level: "warning",
            code: "SHUTDOWN_BEGINS",
            text: "the fleet is shutting down: every guest stops on its host",
          }
        : { level: "info", code: "SHUTDOWN_ENDS", text: "the shutdown of the fleet has ended" },
    );
  }
}
