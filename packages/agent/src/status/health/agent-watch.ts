/** Pings the guest agents of this host's guests. `agent-silence.ts` decides on a report and on a restart. */
import type { GuestId } from "@berth/claims";
import { guestHold, hostHold } from "@berth/fleet/membership/holds";
import type { HostContext } from "../../core/host-context.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { NoticeOf, Service } from "../../core/service.ts";
import type { HostGuests } from "../../guests/host-guests.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import {
  type Excuses,
  evaluateSilence,
  noSilence,
  type Ping,
  type Silence,
  type SilenceInput,
} from "./agent-silence.ts";
import type { GuestNetworks } from "./guest-networks.ts";

interface Dependencies extends Pick<HostContext, "agent" | "home" | "clock" | "policy" | "domains" | "ownership"> {
  readonly hypervisors: Pick<HostHypervisors, "of">;
  readonly guests: Pick<HostGuests, "actions">;
  readonly guestNetworks: Pick<GuestNetworks, "withAgent">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
}

interface Watched {
  readonly run: number | undefined;
  silence: Silence;
  ping?: Ping | undefined;
  dueMs: number;
  wasInterrupted: boolean;
}

/** Limit on concurrent pings. Each occupies one of libvirtd's 20 workers for up to 5 s. */
const pingsMax = 4;
/** Pings per timeout period while the guest agent responds. */
const pingsPerTimeout = 4;
const pingPeriodMaxMs = 30_000;
/** Limited so that the report fits into one notice. */
const reportedMax = 300;

export class AgentWatch implements Service {
  readonly #deps: Dependencies;
  readonly #watched = new Map<GuestId, Watched>();
  readonly #pinging = new Set<GuestId>();
  readonly #waiting = new Set<GuestId>();
  /** The guests that were restarted for their silence, and have not answered since. */
  readonly #restarted = new Set<GuestId>();
  #hasReported = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  onPolled(): void {
    const { domains, clock, policy } = this.#deps;
    for (const guest of this.#restarted) if (!policy.guests.has(guest)) this.#restarted.delete(guest);
    for (const [guest, { run }] of this.#watched)
      if (domains.byName.get(guest)?.run !== run) this.#watched.delete(guest);
    for (const { name, run, state } of domains.byName.values())
      if (state === "running" && !this.#watched.has(name) && this.#isWatched(name))
        this.#watched.set(name, { run, silence: noSilence(clock.now().bootMs), dueMs: 0, wasInterrupted: false });
  }

  /** Records a pause from an event, because the pause may end before a poll sees it. */
  onInterrupted(guest: GuestId): void {
    const watched = this.#watched.get(guest);
    if (watched !== undefined) watched.wasInterrupted = true;
  }

  /** A boot may take arbitrarily long, so the timer starts only once the guest agent has responded again. */
  onRebooted(guest: GuestId): void {
    this.#watched.delete(guest);
  }

  tick(): void {
    const { clock, protocol } = this.#deps;
    const nowMs = clock.now().bootMs;
    for (const [guest, watched] of this.#watched) {
      if (!this.#deps.policy.guests.has(guest)) {
        this.#watched.delete(guest);
        continue;
      }
      const [{ ping }, timeoutMs, expected] = [watched, this.#timeoutMs(guest), this.#expected(guest)];
      const excuses = this.#excuses(guest, watched);
      const { silence, restart } = evaluateSilence(watched.silence, { nowMs, timeoutMs, expected, excuses, ping });
      Object.assign(watched, { silence, ping: undefined, wasInterrupted: false });
      if (ping?.result === "answered") this.#restarted.delete(guest);
      if (restart) {
        this.#restarted.add(guest);
        protocol.handle({ kind: "guest-fault", guest, fault: "agent-silent" });
      }
      // Before a restart the guest agent is pinged continuously, so that a stall of libvirtd cannot go unnoticed.
      const mayRestart = timeoutMs !== undefined && silence.hasAnswered && silence.sinceMs !== undefined;
      const periodMs = Math.min(pingPeriodMaxMs, (timeoutMs ?? Number.POSITIVE_INFINITY) / pingsPerTimeout);
      if (ping !== undefined) watched.dueMs = mayRestart ? 0 : nowMs + periodMs;
      const isDue = nowMs >= watched.dueMs && !this.#pinging.has(guest) && !Object.values(excuses).includes(true);
      if (isDue) this.#waiting.add(guest);
      else this.#waiting.delete(guest);
    }
    this.#next();
  }

  /** Returns undefined until a guest agent has been silent. */
  report(): NoticeOf<"silent-guests"> | undefined {
    const guests = [...this.#watched].flatMap(([guest, { silence }]) =>
      silence.verdict === undefined ? [] : { guest, isHung: silence.verdict === "hung" },
    );
    this.#hasReported ||= guests.length > 0;
    return this.#hasReported ? { kind: "silent-guests", version: 1, guests: guests.slice(0, reportedMax) } : undefined;
  }

  #isWatched(guest: GuestId): boolean {
    const tag = this.#deps.policy.promises.get(guest)?.placement?.agentTimeoutSeconds;
    return Boolean(tag) || this.#expected(guest) !== undefined;
  }

  #expected(guest: GuestId): SilenceInput["expected"] {
    if (this.#deps.guestNetworks.withAgent.has(guest)) return "connected";
    return this.#restarted.has(guest) ? "restarted" : undefined;
  }

  #timeoutMs(guest: GuestId): number | undefined {
    const { policy, agent } = this.#deps;
    const seconds =
      policy.promises.get(guest)?.placement?.agentTimeoutSeconds ??
      agent.guestRules[guest]?.agentTimeoutSeconds ??
      agent.guestDefaults.agentTimeoutSeconds;
    return seconds ? seconds * 1_000 : undefined;
  }

  #excuses(guest: GuestId, { wasInterrupted }: Watched): Excuses {
    const { home, domains, ownership, guests } = this.#deps;
    const standing = ownership.standing();
    const view = ownership.guest(guest);
    const state = domains.byName.get(guest)?.state;
    const actions = [...guests.actions.keys()].filter((act) => act.guest === guest);
    return {
      isPaused: wasInterrupted || state !== "running",
      isMigrating: view?.arrival !== undefined || actions.some(({ kind }) => kind === "move"),
      isHeld: (guestHold(standing, guest) ?? hostHold(standing, home.self)) !== undefined,
      isStopping: view?.owned !== true || view.phase !== "running" || actions.length > 0,
      isStorageLost: view?.storeLoss !== undefined,
      isHypervisorDown: !domains.isReachable,
    };
  }

  #next(): void {
    for (const guest of this.#waiting) {
      if (this.#pinging.size >= pingsMax) return;
      this.#waiting.delete(guest);
      const watched = this.#watched.get(guest);
      if (watched !== undefined) void this.#ping(guest, watched);
    }
  }

  async #ping(guest: GuestId, watched: Watched): Promise<void> {
    const { clock, hypervisors } = this.#deps;
    const sentMs = clock.now().bootMs;
    this.#pinging.add(guest);
    const hypervisor = await hypervisors.of(guest).catch(() => undefined);
    const result = (await hypervisor?.guestProbes?.ping(guest)) ?? "unknown";
    const activity = result === "silent" ? await hypervisor?.guestProbes?.activity(guest) : undefined;
    watched.ping = { result, sentMs, activity };
    this.#pinging.delete(guest);
    this.#next();
  }
}
