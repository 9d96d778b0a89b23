/**
 * Extends leases while the host has no agent (protocol, step 24): its own lease with a lease extender, and those of
 * other hosts from the votes in the agent's charter. It begins no lease, stores nothing and fences nobody.
 */
import type { ExtenderCommand, Extension } from "../base/extender-types.ts";
import type { DeadManFeed, LogEvent } from "../base/ready.ts";
import { firstStandbyAttempt, type StandbyCharter, type StandbyGuest } from "../base/standby-types.ts";
import { after, earlier, type Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import { productionRules, type Rules } from "../rules/rules.ts";
import { type ExtenderPorts, LeaseExtender } from "./lease-extender.ts";

export interface StandbyPorts extends Pick<ExtenderPorts, "now" | "wakeAt" | "publish" | "send"> {
  /** Whether an agent may be voting. Neither this answer nor the charter may be older than the call. */
  isAgentOnDuty(): boolean;
  readCharter(): StandbyCharter | undefined;
  /** Returns the dead-man's file, including any extension. */
  readFeed(): DeadManFeed | undefined;
  /** Kills the tools that the agent has started for jobs. Returns whether one of them is left. */
  killTools(): boolean;
  /** Only agents answer probes. Their replies arrive through `onProbed`. */
  probe(hosts: readonly HostId[]): void;
  log(event: LogEvent): void;
}

export const standbyObservationMs = 1_000;
/** A guest that is down waits this long for its own agent, which would repair it without stopping the other guests. */
export const standbyPatienceMs = 5_000;
/** An agent must answer this many probes in a row, so that one in a crash loop is not relied on. */
const steadyProbes = 4;

type Lease = NonNullable<StandbyCharter["lease"]>;

export class Standby {
  readonly #ports: StandbyPorts;
  readonly #rules: Rules;
  /** The extender is absent if the lease of this agent run is not kept. */
  #kept: { readonly life: number; readonly extender?: LeaseExtender } | undefined;
  #downSinceMs = new Map<GuestId, number>();
  /** By host: the number of consecutive probes that its agent has answered. */
  #answers = new Map<HostId, number>();
  readonly #answered = new Set<HostId>();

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

  onProbed(host: HostId): void {
    this.#answered.add(host);
  }

  /** @param down the guests that are known to be off or paused, or whose writes wait for the agent */
  onObserved(down: ReadonlySet<GuestId>): void {
    const { lease, guests = [] } = this.#charter() ?? {};
    if (lease === undefined || this.#extenderOf(lease) === undefined) return;
    const now = this.#ports.now();
    const surrendered = this.#ports.readFeed()?.guests.flatMap(({ guest, surrender }) => (surrender ? guest : []));
    const waiting = guests.filter(({ guest }) => down.has(guest) || surrendered?.includes(guest));
    this.#downSinceMs = new Map(waiting.map(({ guest }) => [guest, this.#downSinceMs.get(guest) ?? now.bootMs]));
    this.#answers = new Map([...this.#answered].map((host) => [host, (this.#answers.get(host) ?? 0) + 1]));
    this.#answered.clear();
    const guest = waiting.find((each) => this.#shouldFailOver(each, lease, now))?.guest;
    if (guest !== undefined) {
      this.#kept = { life: lease.life };
      const text = `${guest} needs an agent, and another host can take it: this host gives up its lease`;
      this.#ports.log({ level: "alarm", code: "STANDBY_GIVES_UP", guest, text });
    } else if (waiting.length > 0) {
      const voters = lease.voters.map(({ host }) => host);
      this.#ports.probe([...new Set([...voters, ...waiting.flatMap(({ successors }) => successors)])]);
    }
  }

  #shouldFailOver({ guest, successors }: StandbyGuest, { voters }: Lease, now: Now): boolean {
    if (now.bootMs - (this.#downSinceMs.get(guest) ?? now.bootMs) < standbyPatienceMs) return false;
    const hasAgent = (host: HostId) => (this.#answers.get(host) ?? 0) >= steadyProbes;
    const all = voters.map(({ voter }) => voter);
    const serving = voters.flatMap(({ voter, host }) => (hasAgent(host) ? voter : []));
    return this.#rules.standby.givesUp(successors.some(hasAgent), this.#rules.isQuorum(all, serving));
  }

  /** Reads the charter only after the agent is seen to be gone, because it could otherwise still record a fence. */
  #charter(): StandbyCharter | undefined {
    return this.#rules.standby.acts(this.#ports.isAgentOnDuty()) ? this.#ports.readCharter() : undefined;
  }

  #extenderOf(lease: Lease | undefined): LeaseExtender | undefined {
    if (lease === undefined) return undefined;
    if (this.#kept?.life === lease.life) return this.#kept.extender;
    const feed = this.#ports.readFeed();
    if (feed?.bootId !== lease.bootId || feed.inc !== lease.inc) return undefined;
    const now = this.#ports.now();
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
