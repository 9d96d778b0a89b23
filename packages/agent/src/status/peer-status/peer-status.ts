import type { HostId } from "@berth/claims";
import { fleetHosts } from "@berth/fleet/membership/fleet-hosts";
import { hostReports, type ReportKindWith } from "@berth/p2p/schemas/host-reports";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import { ReplicatedValue } from "../../core/replicated-value.ts";
import type { Service } from "../../core/service.ts";
import type { SnapshotReports } from "../agent-snapshot.ts";
import { ClockSkew } from "./clock-skew.ts";
import { EventFeed } from "./event-feed.ts";
import type { OwnStatus } from "./own-status.ts";

/** Clocks, ages and the store's commit index change constantly, so they are published at most once in this interval. */
const refreshMs = 10_000;
/** Facts older than this many refresh periods are stale, which allows for two missed refreshes. */
const freshPeriods = 3;

/** Every host sends its status to every other, so the period grows with the fleet: 1 s for 12 hosts, 9 s for 30. */
function publishPeriodTicks(hosts: number): number {
  return Math.min(60, Math.max(1, Math.round((hosts / 10) ** 2)));
}

type Published = ReportKindWith<"publish">;
type Context = Pick<HostContext, "clock" | "network" | "home" | "policy">;

/** Replicates each host's status to all others, so that an operator can ask any host about the fleet. */
export class PeerStatus implements Service {
  readonly facts: ReplicatedValue<"facts">;
  readonly problems: ReplicatedValue<"troubles">;
  readonly reports = new Map<Published, ReplicatedValue<Published>>();
  readonly eventFeed: EventFeed;
  readonly clockSkew = new ClockSkew();
  readonly #context: Context;
  readonly #own: OwnStatus;
  readonly #membership: Membership;
  readonly #protocol: Pick<ProtocolLoop, "handle">;
  /** Boot time at which each host was first seen to report an unresponsive hypervisor. */
  #hypervisorDownAtMs: ReadonlyMap<HostId, number> = new Map();
  #ticks = 0;
  #publishedDigest = "";

  constructor(context: Context, own: OwnStatus, membership: Membership, protocol: Pick<ProtocolLoop, "handle">) {
    this.#context = context;
    this.#own = own;
    this.#membership = membership;
    this.#protocol = protocol;
    this.facts = new ReplicatedValue(
      context,
      "facts",
      () => own.facts(),
      ({ facts }) => ({ ...facts, wallClockMs: 0, hears: facts.hears.map(({ up }) => up) }),
    );
    this.problems = new ReplicatedValue(
      context,
      "troubles",
      () => own.problems(),
      (problems) => ({ ...problems, disk: undefined }),
    );
    for (const kind of Object.keys(own.reports) as Published[])
      this.reports.set(kind, new ReplicatedValue<Published>(context, kind, own.reports[kind]));
    this.eventFeed = new EventFeed({ channel: context.network, wallMs: () => Date.now() });
  }

  get services(): readonly Service[] {
    return [this.facts, this.problems, ...this.reports.values(), this.eventFeed, this.clockSkew, this];
  }

  snapshotReports(): SnapshotReports {
    return Object.fromEntries([...this.reports].map(([kind, report]) => [hostReports[kind].snapshot, report.values()]));
  }

  hypervisorDownMs(host: HostId): number | undefined {
    const atMs = this.#hypervisorDownAtMs.get(host);
    return atMs === undefined ? undefined : this.#context.clock.now().bootMs - atMs;
  }

  tick(): void {
    this.#trackHypervisors();
    this.#compareClocks();
    const period = publishPeriodTicks(this.#membership.members.members.length);
    const isDue = this.#ticks++ % period === 0;
    const { digest } = this.#context.policy.inForce;
    this.#publish("urgent");
    // A policy rollout waits for the new digest in a fleet of any size.
    if (isDue || digest !== this.#publishedDigest) this.facts.publish(refreshMs * period);
    this.#publishedDigest = digest;
    if (isDue) {
      this.#own.refresh();
      this.problems.publish(refreshMs);
      this.#publish("throttled");
      this.eventFeed.publish();
    }
    // The protocol leaves a running guest to libvirt some time after every host has dropped it from its policy.
    this.#protocol.handle({ kind: "same-policy", everywhere: this.#allHavePolicy(freshPeriods * refreshMs * period) });
  }

  #publish(cadence: "urgent" | "throttled"): void {
    for (const [kind, report] of this.reports) if (hostReports[kind].publish === cadence) report.publish();
  }

  #trackHypervisors(): void {
    const before = this.#hypervisorDownAtMs;
    this.#hypervisorDownAtMs = new Map(
      this.#membership.members.members.flatMap(({ hostId }) => {
        const received = this.facts.of(hostId);
        const isDown = received?.value.facts.hypervisors.some(({ reachable }) => !reachable);
        return received && isDown ? [[hostId, before.get(hostId) ?? received.bootMs]] : [];
      }),
    );
  }

  #compareClocks(): void {
    const bootedAtMs = Date.now() - this.#context.clock.now().bootMs;
    for (const { hostId } of this.#membership.members.members) {
      const received = this.facts.of(hostId);
      if (received === undefined) continue;
      const { bootMs, value } = received;
      this.clockSkew.add(hostId, { bootMs, offsetMs: value.facts.wallClockMs - (bootedAtMs + bootMs) });
    }
  }

  #allHavePolicy(maxAgeMs: number): boolean {
    const { home, clock, network, policy } = this.#context;
    const { digest, bad } = policy.inForce;
    if (digest === "" || bad) return false;
    const nowMs = clock.now().bootMs;
    // A partitioned host may have another policy by now, however fresh its facts seem.
    const up = new Set(network.liveness().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : [])));
    const hasPolicy = (host: HostId) => {
      const received = this.facts.of(host);
      return up.has(host) && received?.value.facts.policyDigest === digest && nowMs - received.bootMs < maxAgeMs;
    };
    return fleetHosts(this.#membership.members).every(
      ({ host, hypervisor }) => !hypervisor || host === home.self || hasPolicy(host),
    );
  }
}
