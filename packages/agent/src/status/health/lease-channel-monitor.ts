import type { HostId } from "@berth/claims";
import type { StandbyLink } from "@berth/dead-man/standby/standby-link";
import { peersOf } from "@berth/fleet/membership/member-readings";
import { publicKeyOfPeer } from "@berth/p2p/identity/host-key";
import { endpointsOf } from "@berth/p2p/lease-channel/endpoints";
import type { ChannelPeer, Endpoint } from "@berth/p2p/lease-channel/lease-channel";
import type { Member, MemberStatus } from "@berth/p2p/peer-network";
import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { LeaseWorker } from "../../core/lease/lease-worker.ts";
import type { ChannelEvent } from "../../core/lease/thread-messages.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import { retainMembers, type Service } from "../../core/service.ts";

interface Dependencies extends Pick<HostContext, "home" | "agent" | "clock" | "network" | "eventLog"> {
  readonly leaseWorker: LeaseWorker;
  readonly standby: Pick<StandbyLink, "publish">;
  readonly membership: Membership;
  readonly protocol: Pick<ProtocolLoop, "config">;
}

export interface LeaseChannelState {
  /** How often the lease thread extended this host's lease because a renewal was late. */
  readonly extensions: number;
  readonly problems: readonly string[];
}

/** A voter is reported after this many consecutive unanswered probes. */
const missedMax = 3;
const retryMs = 1_000;
const quietMs = 60_000;
/** Each probe costs a voter two signatures, so larger fleets probe less often while all voters respond. */
const hostsPerTick = 8;

export class LeaseChannelMonitor implements Service {
  readonly tickMs = 5_000;
  readonly #deps: Dependencies;
  readonly #missed = new Map<HostId, number>();
  readonly #listenProblems = new Set<string>();
  /** Resolved endpoints by address. A name that stops resolving keeps its last endpoints. */
  readonly #endpoints = new Map<string, readonly Endpoint[]>();
  #peersSent = "";
  #isUpdating = false;
  #failure: string | undefined;
  #extensions = 0;
  #ticks = 0;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: Dependencies) {
    const { leaseWorker, eventLog } = dependencies;
    this.#deps = dependencies;
    leaseWorker.on("channel", (event) => this.#onChannel(event));
    leaseWorker.on("extended", () => this.#onExtended());
    leaseWorker.on("failed", (error) => {
      this.#failure = `the lease thread has ended: ${reasonOf(error)}; restart the agent`;
      eventLog.write({ level: "warning", code: "LEASE_THREAD_ENDED", text: this.#failure });
    });
  }

  /** The voters that respond over TCP but not over UDP. */
  get blocked(): readonly HostId[] {
    return [...this.#missed].flatMap(([host, missed]) => (missed > missedMax ? [host] : []));
  }

  get state(): LeaseChannelState {
    const problems = [
      ...this.#listenProblems,
      ...this.blocked.map((host) => `voter ${host} answers over TCP, but not over UDP`),
    ];
    return { extensions: this.#extensions, problems: this.#failure === undefined ? problems : [this.#failure] };
  }

  start(): void {
    this.tick();
  }

  /** First called before the peer network is up, so that a restarted agent can extend the lease of its predecessor. */
  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#missed, members);
    this.tick();
  }

  tick(): void {
    if (this.#isUpdating) return;
    this.#isUpdating = true;
    void this.#update().finally(() => {
      this.#isUpdating = false;
    });
  }

  async #update(): Promise<void> {
    const { home, agent, network, membership, leaseWorker } = this.#deps;
    const configured = agent.listen.length > 0 ? agent.listen : home.listen;
    const own = configured.some((address) => address.endsWith("/0")) ? network.addresses : configured;
    const members = peersOf(membership.members.members, agent.peerAddresses).filter(
      ({ hostId }) => hostId !== home.self,
    );
    const voters = new Set(this.#deps.protocol.config.voters.map(({ host }) => host));
    const dialed = members.flatMap(({ hostId, addresses }) => (voters.has(hostId) ? addresses : []));
    // Resolve one address at a time, so that a hung name server cannot occupy the thread pool.
    for (const address of [...own, ...dialed]) {
      const endpoints = await endpointsOf(address);
      if (endpoints.length > 0) this.#endpoints.set(address, endpoints);
    }
    const listen = this.#resolved(own);
    const peers = this.#changedPeers(members, listen);
    if (peers !== undefined) {
      const listed = peers.map(({ publicKey, ...peer }) => ({
        ...peer,
        key: publicKey.export({ format: "jwk" }).x ?? "",
      }));
      this.#deps.standby.publish("channel", { fleet: home.fleet, self: home.self, listen, peers: listed });
    }
    this.#listenProblems.clear();
    leaseWorker.configure({ ...(peers && { peers }), listen, probe: this.#toProbe(voters) });
  }

  #resolved(addresses: readonly string[]): readonly Endpoint[] {
    return addresses.flatMap((address) => this.#endpoints.get(address) ?? []);
  }

  #changedPeers(
    members: readonly Member[],
    listen: readonly Endpoint[],
  ): readonly (ChannelPeer & Pick<Member, "addresses">)[] | undefined {
    const peers = members.map(({ hostId: host, peerId, addresses }) => ({
      host,
      peerId,
      addresses,
      endpoints: this.#resolved(addresses),
    }));
    const text = JSON.stringify([peers, listen]);
    if (text === this.#peersSent) return undefined;
    this.#peersSent = text;
    return peers.flatMap(({ peerId, ...peer }) => {
      const publicKey = publicKeyOfPeer(peerId);
      return publicKey === undefined ? [] : [{ ...peer, publicKey }];
    });
  }

  #toProbe(voters: ReadonlySet<HostId>): readonly HostId[] {
    const { home, network, membership } = this.#deps;
    const period = Math.ceil(membership.members.members.length / hostsPerTick);
    if (this.#ticks++ % period !== 0 && this.#missed.size === 0) return [];
    const hosts = network
      .members()
      .filter(({ member, state }) => voters.has(member.hostId) && state === "up")
      .flatMap(({ member }) => (home.hypervisor ? [member.hostId] : []));
    for (const host of this.#missed.keys()) if (!hosts.includes(host)) this.#missed.delete(host);
    for (const host of hosts) this.#missed.set(host, (this.#missed.get(host) ?? 0) + 1);
    if (network.members().some((peer) => this.#needsRetry(peer))) setTimeout(() => this.tick(), retryMs).unref();
    return hosts;
  }

  /** Whether a peer missed a probe but has since shown that it is alive, which calls for an early retry. */
  #needsRetry({ member, heardAgeMs = Number.POSITIVE_INFINITY }: MemberStatus): boolean {
    const missed = this.#missed.get(member.hostId) ?? 0;
    return missed > 1 && missed <= missedMax && heardAgeMs < this.tickMs - retryMs;
  }

  #onChannel(event: ChannelEvent): void {
    if (event.kind === "probed") this.#missed.delete(event.host);
    // A missing local address has its own finding.
    else if (event.kind === "listen-failed" && event.code !== "EADDRNOTAVAIL")
      this.#listenProblems.add(
        `this host cannot listen on UDP port ${event.endpoint.port} of ${event.endpoint.ip}: ${event.code}`,
      );
  }

  #onExtended(): void {
    const { clock, eventLog } = this.#deps;
    const { bootMs } = clock.now();
    this.#extensions += 1;
    if (bootMs - this.#loggedMs < quietMs) return;
    this.#loggedMs = bootMs;
    const text = "a renewal was late; the lease thread extended the lease, and no guest was paused";
    eventLog.write({ level: "info", code: "LEASE_EXTENDED", text });
  }
}
