/** The dead-man's list: what must stop when the lease runs out (protocol, step 4). */
import type { DeadManFeed, DeadManTimes, FeedGuest } from "../ready.ts";
import type { Deadline } from "../time.ts";
import { ownedClaim } from "./claim.ts";
import type { ControllerContext } from "./context.ts";
import { isFrozen } from "./frozen.ts";
import { isSurrendering } from "./lost-store.ts";
import { effectivePromise, type GuestState, isActive } from "./state.ts";

/** Long passed on both clocks: what stands in the file while there is no lease. */
export const passedDeadline: Deadline = { bootMs: 0, monoMs: 0 };

/**
 * The whole file as it should stand. Until policy and the first list of domains are in, the list of this boot's last life
 * (`earlier`) stays as it is and only the deadline moves: a restart of the agent must not drop a guest from it.
 */
export function buildFeed(
  context: ControllerContext,
  bootId: string,
  earlier: DeadManFeed | undefined,
): DeadManFeed | undefined {
  const deadline = context.holder.validUntil ?? passedDeadline;
  const times = deadManTimes(context);
  const { inc } = context.holder.identity;
  if (!context.here.policySeen || !context.here.observedOnce) {
    if (earlier === undefined) return undefined;
    // Frozen guests can keep the hypervisor from ever giving that list.
    const guests = context.holder.isFenced ? earlier.guests.map(({ owned: _, ...guest }) => guest) : earlier.guests;
    return { ...earlier, ...times, inc, deadline, guests };
  }
  const guests: FeedGuest[] = [];
  for (const g of context.all.values()) {
    if (!isProtected(context, g)) continue;
    guests.push(feedGuest(context, g));
  }
  return { bootId, inc, deadline, ...times, guests };
}

function deadManTimes({ rules, holder, membership, here }: ControllerContext): DeadManTimes {
  const ms = (name: keyof DeadManTimes) =>
    rules.deadManMs(here.deadManTimes[name], membership.config.profile[name], holder.wasGrantedByPresent);
  here.deadManTimes = { killMs: ms("killMs"), stopMs: ms("stopMs"), pollMs: ms("pollMs") };
  return here.deadManTimes;
}

/**
 * Owned and arriving guests, and promised ones that have a process here; not production from before Berth that is being adopted (it may only be touched
 * once it is claimed), and not those whose policy is to run on in isolation.
 */
function isProtected({ rules }: ControllerContext, g: GuestState): boolean {
  const promise = effectivePromise(g);
  if (promise?.onIsolated.kind === "run") return false;
  if (g.claim.is === "owned" || g.arrival !== undefined) return true;
  if (!isActive(g) || (g.claim.is === "adopting" && !rules.protectsAdopted(g.claim.ours))) return false;
  return promise?.mode === "quorum" || (promise === undefined && g.earlier !== undefined);
}

/** Whether its memory may continue under this incarnation's next lease. */
function isOwned(context: ControllerContext, g: GuestState): boolean {
  const { holder } = context;
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || claim.inc !== holder.identity.inc || claim.staleCopy === true) return false;
  return !(isFrozen(context, g) && (holder.isFenced || g.forced?.kind === "destroy"));
}

function feedGuest(context: ControllerContext, g: GuestState): FeedGuest {
  const { holder } = context;
  const process = g.observed?.process;
  const promise = effectivePromise(g);
  const staysPaused = g.phase === "suspended" && ownedClaim(g)?.inc === holder.identity.inc;
  return {
    guest: g.guest,
    uuid: g.observed?.uuid ?? promise?.uuid ?? "",
    ...(process === undefined ? {} : { process }),
    resumeInFlight: g.resumeInFlight,
    onIsolated: promise?.onIsolated ?? g.earlier?.onIsolated ?? { kind: "pause" },
    ...(staysPaused && { staysPaused }),
    ...(isOwned(context, g) && { owned: true }),
    ...(isSurrendering(g) && { surrender: true }),
  };
}
