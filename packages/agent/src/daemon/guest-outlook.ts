/** What only their owner knows of guests: which of them ail, and which would find no room without it. Each host plans its own loss, so no status has to plan all. */
import { type Books, type GuestView, type HostId, planLoss } from "@berth/claims";
import type { HealthCondition, HostHealth } from "@berth/p2p/agent-notice";
import type { HostGuests } from "../guests/host-guests.ts";
import type { AgentComponents } from "./agent-components.ts";

type Outlook = Pick<HostHealth, "ailing" | "roomless" | "overbooked">;

/** It is worked out at each tick for so long after something has happened in the fleet, and else this often. */
const stirredMs = 3_000;
const calmMs = 15_000;
/** And rests so many times as long as that took. */
const restFactor = 100;
/** So many fit into a notice beside the rest. */
const ailingMost = 100;

/** One for each agent. */
export class GuestOutlook {
  latest: Outlook = {};
  readonly #parts: Pick<AgentComponents, "machine" | "clock" | "home">;
  readonly #guests: HostGuests;
  #stirredUntilMs = 0;
  #restUntilMs = 0;

  constructor(parts: Pick<AgentComponents, "machine" | "clock" | "home">, guests: HostGuests) {
    this.#parts = parts;
    this.#guests = guests;
  }

  stir(): void {
    this.#stirredUntilMs = performance.now() + stirredMs;
  }

  /** To be called about once a second. */
  tick(): void {
    const { machine, clock, home } = this.#parts;
    const beganMs = performance.now();
    if (!home.hypervisor || beganMs < this.#restUntilMs + (beganMs < this.#stirredUntilMs ? 0 : calmMs)) return;
    const now = clock.now();
    const ailing = machine.view(now).guests.flatMap((view) => (view.owned ? (this.#ailmentOf(view) ?? []) : []));
    this.latest = {
      ...(ailing.length > 0 && { ailing: ailing.slice(0, ailingMost) }),
      ...memoryOutlook(machine.books(now), home.self),
    };
    this.#restUntilMs = beganMs + Math.min(calmMs, restFactor * (performance.now() - beganMs));
  }

  #ailmentOf({ guest, phase, reason, crashes, trouble = reason }: GuestView): HealthCondition | undefined {
    const domain = this.#guests.domains.get(guest);
    if (domain?.cause === "io-error") {
      const disks = this.#guests.details.of(domain)?.failedDisks?.join(", ") || "a disk";
      return { guest, condition: "io-error", why: `paused by an I/O error on ${disks}` };
    }
    if (domain?.cause === "crashed" && phase === "suspended") return { guest, condition: "crashed", why: reason };
    return crashes === undefined ? undefined : { guest, condition: "crashing", why: trouble };
  }
}

/** Guests of priority 0 are meant to go without, and count as free memory. */
export function memoryOutlook(books: Books, self: HostId): Outlook {
  const own = books.guests.filter(({ host }) => host === self);
  const promisedKib = own.reduce((sum, { memoryKib }) => sum + memoryKib, 0);
  const capacityKib = books.hosts.find(({ host }) => host === self)?.capacityKib ?? promisedKib;
  const places = planLoss(books, [self]);
  const lacking = own.filter(({ guest, wishes }) => places.get(guest)?.lacksMemory === true && wishes.priority !== 0);
  const [largest] = lacking.sort((a, b) => b.memoryKib - a.memoryKib);
  return {
    ...(largest && { roomless: { guests: lacking.length, largest: largest.guest, largestKib: largest.memoryKib } }),
    ...(promisedKib > capacityKib && { overbooked: { promisedKib, capacityKib } }),
  };
}
