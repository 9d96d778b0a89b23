import { type GuestId, type GuestView, type HostId, type PlacementSnapshot, planLoss } from "@berth/claims";
import { reasonWithoutOperator } from "@berth/fleet/membership/stops";
import type { HealthCondition, HostHealth } from "@berth/p2p/agent-notice";
import type { HostContext } from "../../core/host-context.ts";
import type { HostGuests } from "../../guests/host-guests.ts";
import type { DiskAccess } from "../../storage/disk-access.ts";
import type { PinnedWrites } from "../../storage/fencing/pinned-writes.ts";

type Report = Pick<HostHealth, "ailing" | "roomless" | "overbooked">;

/** The report is recomputed on every refresh for `activeMs` after an event in the fleet, otherwise every `idleMs`. */
const activeMs = 3_000;
const idleMs = 15_000;
/** The pause after a computation, as a multiple of its duration. */
const pauseFactor = 100;
const pauseMaxMs = 60_000;
/** Limited so that the conditions fit into one status notice. */
const conditionsMax = 100;

type Context = Pick<HostContext, "home" | "domains" | "ownership"> & {
  readonly diskAccess: Pick<DiskAccess, "warnings">;
  readonly pinnedWrites: Pick<PinnedWrites, "problemOf">;
};

/** Computes what only the owner knows: which guests are unhealthy, and which would fit on no other host. */
export class GuestHealth {
  latest: Report = {};
  readonly #context: Context;
  readonly #guests: Pick<HostGuests, "details" | "startFailures">;
  #diskFenceWaits: readonly (readonly [GuestId, string])[] = [];
  #activeUntilMs = 0;
  #pauseUntilMs = 0;

  constructor(context: Context, guests: Pick<HostGuests, "details" | "startFailures">) {
    this.#context = context;
    this.#guests = guests;
  }

  /** Includes the starts that wait for `confirm-dead`, so that every host's status names that command. */
  get startFailures(): ReadonlyMap<GuestId, string> {
    return new Map([...this.#guests.startFailures, ...this.#diskFenceWaits]);
  }

  onActivity(): void {
    this.#activeUntilMs = performance.now() + activeMs;
  }

  refresh(): void {
    const { ownership, home } = this.#context;
    const beganMs = performance.now();
    if (!home.hypervisor || beganMs < this.#pauseUntilMs + (beganMs < this.#activeUntilMs ? 0 : idleMs)) return;
    const { guests } = ownership.view("owned");
    const ailing = guests.flatMap((view) => this.#conditionOf(view) ?? []);
    this.#diskFenceWaits = guests.flatMap(({ guest, diskFenceWait: why }) => (why ? [[guest, why] as const] : []));
    this.latest = {
      ...(ailing.length > 0 && { ailing: ailing.slice(0, conditionsMax) }),
      ...memoryOutlook(ownership.placement(), home.self),
    };
    this.#pauseUntilMs = beganMs + Math.min(pauseMaxMs, pauseFactor * (performance.now() - beganMs));
  }

  #conditionOf(view: GuestView): HealthCondition | undefined {
    // Peers show these texts on their status pages.
    const reason = reasonWithoutOperator(view);
    const { guest, phase, crashes, trouble = reason } = view;
    const fenced = this.#context.pinnedWrites.problemOf(guest);
    if (fenced !== undefined) return { guest, condition: "io-error", why: fenced };
    const domain = this.#context.domains.byName.get(guest);
    if (domain?.cause === "io-error") {
      const disks = this.#guests.details.of(domain)?.failedDisks?.join(", ") || "a disk";
      const cause = this.#context.diskAccess.warnings.get(guest)?.slice(0, 600);
      return {
        guest,
        condition: "io-error",
        why: `paused by an I/O error on ${disks}${cause === undefined ? "" : `; ${cause}`}`,
      };
    }
    if (domain?.cause === "crashed" && phase === "suspended") return { guest, condition: "crashed", why: reason };
    return crashes === undefined ? undefined : { guest, condition: "crashing", why: trouble };
  }
}

/** Guests of priority 0 may stay off after a failure, so they need no capacity elsewhere. */
function memoryOutlook(placement: PlacementSnapshot, self: HostId): Report {
  const own = placement.guests.filter(({ host }) => host === self);
  const promisedKib = own.reduce((sum, { memoryKib }) => sum + memoryKib, 0);
  const capacityKib = placement.hosts.find(({ host }) => host === self)?.capacityKib ?? promisedKib;
  const places = planLoss(placement, [self]);
  const lacking = own.filter(({ guest, wishes }) => places.get(guest)?.lacksMemory === true && wishes.priority !== 0);
  const [largest] = lacking.sort((a, b) => b.memoryKib - a.memoryKib);
  return {
    ...(largest && { roomless: { guests: lacking.length, largest: largest.guest, largestKib: largest.memoryKib } }),
    ...(promisedKib > capacityKib && { overbooked: { promisedKib, capacityKib } }),
  };
}
