/**
 * Extends leases while the host has no agent (protocol, step 24): its own lease with a lease extender, and those of
 * other hosts from the votes in the agent's charter. It begins no lease, stores nothing and fences nobody.
 */
import type { ExtenderCommand, Extension } from "../base/extender-types.ts";
import type { DeadManFeed, LogEvent } from "../base/ready.ts";
import { firstStandbyAttempt, type StandbyCharter, type StandbyGuest } from "../base/standby-types.ts";
import { after, earlier, holderRemainingMs, type Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import { productionRules, type Rules } from "../rules/rules.ts";
import { FailoverPoll } from "./failover-poll.ts";
import { type ExtenderPorts, LeaseExtender } from "./lease-extender.ts";

export interface StandbyPorts extends Pick<ExtenderPorts, "now" | "wakeAt" | "publish" | "send"> {
  /** Whether an agent may be voting. Neither this answer nor the charter may be older than the call. */
  isAgentOnDuty(): boolean;
  readCharter(): StandbyCharter | undefined;
  /** Returns the dead-man's file, including any extension. */
  readFeed(): DeadManFeed | undefined;
  /** Kills the tools that the agent has started for jobs. Returns whether one of them is left. */
  killTools(): boolean;
  /** Sends each text to every peer in a probe. Only agents answer, and their replies arrive through `onProbed`. */
  probe(texts: readonly string[]): void;
  log(event: LogEvent): void;
}

export const standbyObservationMs = 1_000;
/** A guest that is down waits this long for its own agent, which would repair it without stopping the other guests. */
export const standbyPatienceMs = 5_000;

type Lease = NonNullable<StandbyCharter["lease"]>;

export class Standby {
  readonly #ports: StandbyPorts;
  readonly #rules: Rules;
  /** The extender is absent if the lease of this agent run is not kept. */
  #kept: { readonly life: number; readonly extender?: LeaseExtender } | undefined;
  #downSinceMs = new Map<GuestId, number>();
  readonly #poll = new FailoverPoll();

  constructor(ports: StandbyPorts, rules: Rules = productionRules) {
    this.#ports = ports;
    this.#rules = rules;
  }

  /** Call when an agent has ended, and when the timer fires. */
  wake(): void {
    const extender = this.#extenderOf(this.#charter()?.lease);
    if (extender === undefined) return;
    if (this.#rules.jobs.reportsEnd(this.#ports.killTools())) extender.reportEnd();
    extender.wake();
  }

  /** Handles a message whose sender is authenticated. Returns the reply if it is a request that is granted. */
  receive(from: HostId, message: Extension): Extension | undefined {
    const { lease, votes } = this.#charter() ?? {};
    if (message.kind === "extended") return this.#extenderOf(lease)?.receive(from, message);
    const known = votes?.cfg === message.cfg ? votes.hosts.find(({ host }) => host === from) : undefined;
    if (known === undefined || !this.#rules.standby.grants(known, message.inc, message.nonce)) return undefined;
    return { ...message, kind: "extended" };
  }

  onProbed(host: HostId, text: string): void {
    this.#poll.onReply(host, text);
  }

  /**
   * @param down the guests that are known to be off or paused, or whose writes wait for the agent
   * @param hasUnrecordedDisks a guest would fail over to a disk that it has left, so the lease must be kept
   */
  onObserved(down: ReadonlySet<GuestId>, hasUnrecordedDisks = false): void {
    this.#poll.end();
    if (hasUnrecordedDisks) return;
    const { lease, guests = [] } = this.#charter() ?? {};
    const feed = this.#ports.readFeed();
    if (lease === undefined || feed === undefined || this.#extenderOf(lease)?.hasLease !== true) return;
    const now = this.#ports.now();
    const surrendered = feed.guests.flatMap(({ guest, surrender }) => (surrender ? guest : []));
    const stopped = guests.filter(({ guest }) => down.has(guest) || surrendered.includes(guest));
    this.#downSinceMs = new Map(stopped.map(({ guest }) => [guest, this.#downSinceMs.get(guest) ?? now.bootMs]));
    if (stopped.length === 0) return;
    const running = feed.guests.map(({ guest }) => guest).filter((guest) => !this.#downSinceMs.has(guest));
    // A long lease would delay the failover, and the peers' verdicts would be outdated by then.
    const isLong = holderRemainingMs(feed.deadline, now) > lease.profile.fenceMs + lease.profile.pollMs;
    const guest = isLong ? undefined : this.#guestToFailOver(lease, guests, running, now);
    if (guest === undefined) {
      this.#ports.probe(this.#poll.begin(running, [...this.#downSinceMs.keys()]));
      return;
    }
    this.#kept = { life: lease.life };
    const text = `${guest} needs an agent, and another host can take it: this host gives up its lease`;
    this.#ports.log({ level: "alarm", code: "STANDBY_GIVES_UP", guest, text });
  }

  /** Returns a stopped guest for which the lease should be given up now. */
  #guestToFailOver(
    { voters }: Lease,
    guests: readonly StandbyGuest[],
    running: readonly GuestId[],
    now: Now,
  ): GuestId | undefined {
    const poll = this.#poll;
    const takesRunning = running.every((guest) => poll.mayPause(guest));
    const all = voters.map(({ voter }) => voter);
    const serving = voters.flatMap(({ voter, host }) => (poll.hasAgent(host) ? voter : []));
    const hasQuorum = this.#rules.isQuorum(all, serving);
    return guests.find((entry) => {
      const downMs = now.bootMs - (this.#downSinceMs.get(entry.guest) ?? now.bootMs);
      if (entry.isPinned === true || downMs < standbyPatienceMs) return false;
      return this.#rules.standby.givesUp(poll.isTaken(entry.guest), takesRunning, hasQuorum);
    })?.guest;
  }

  /** Reads the charter only after the agent is seen to be gone, because it could otherwise still record a fence. */
  #charter(): StandbyCharter | undefined {
    return this.#rules.standby.acts(this.#ports.isAgentOnDuty()) ? this.#ports.readCharter() : undefined;
  }

  #extenderOf(lease: Lease | undefined): LeaseExtender | undefined {
    if (lease === undefined) return undefined;
    const kept = this.#kept?.life === lease.life ? this.#kept : undefined;
    if (kept !== undefined && kept.extender?.hasLease !== false) return kept.extender;
    const feed = this.#ports.readFeed();
    if (feed?.bootId !== lease.bootId || feed.inc !== lease.inc) return undefined;
    const now = this.#ports.now();
    // If the extensions have ended, a long lease may still be valid, and they can begin again.
    if (this.#rules.holderPassed(feed.deadline, now)) return undefined;
    // The deadline may be that of a long lease, which would let the voters' ordinary grants expire unnoticed.
    const validUntil = earlier(feed.deadline, after(now, lease.profile.fenceMs));
    const commands: ExtenderCommand[] = [
      { kind: "own", lease: { ...lease, validUntil }, giveUpMs: Number.POSITIVE_INFINITY },
    ];
    const ports = { ...this.#ports, takeCommands: () => commands.splice(0), report: () => {} };
    // Numbering by the clock keeps a restarted standby from counting the replies to its predecessor.
    const extender = new LeaseExtender(ports, this.#rules, firstStandbyAttempt + Math.ceil(now.monoMs));
    this.#kept = { life: lease.life, extender };
    return extender;
  }
}
