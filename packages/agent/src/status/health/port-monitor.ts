/** Probes the peers' ports, at their listed addresses only. The results are used only by status and doctor. */
import { isDeepStrictEqual } from "node:util";
import type { HostId } from "@berth/claims";
import { diagnosePort, type FleetPort, type PortDiagnosis } from "@berth/fleet/ports/port-diagnosis";
import { isAnswer, isLoopback, type PortOutcome, probePort } from "@berth/fleet/ports/port-probe";
import { endpointsOf } from "@berth/p2p/lease-channel/endpoints";
import type { Endpoint } from "@berth/p2p/lease-channel/lease-channel";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { randomId } from "@berth/p2p/requests";
import { AgentError } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { z } from "zod";
import { declareCalls, hostCallDefaults } from "../../core/call-table.ts";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import { retainMembers, type Service } from "../../core/service.ts";
import type { moveCalls } from "../../migration/calls.ts";
import type { PortFaultItem } from "../items/peer-items.ts";
import type { LeaseChannelMonitor } from "./lease-channel-monitor.ts";

const faultSchema = z.object({
  purpose: z.enum(["peers", "lease", "join", "migration"]),
  port: z.number().int(),
  /** It is no enum, because later releases may add codes. */
  code: z.string().max(128).optional(),
  isFirewall: z.boolean(),
  text: z.string().max(1_000),
});

export const portCalls = declareCalls(hostCallDefaults, {
  /** Asks the peer to probe the caller's ports, for `berth doctor`. */
  probePorts: [
    z.object({}),
    z.object({ isProbed: z.boolean(), faults: z.array(faultSchema).max(8) }),
    { timeoutMs: 15_000 },
  ],
});

interface Dependencies extends Pick<HostContext, "home" | "agent" | "clock" | "network"> {
  readonly membership: Membership;
  readonly rpc: Caller<typeof portCalls & typeof moveCalls>;
  readonly leaseChannel: Pick<LeaseChannelMonitor, "blocked">;
}

export interface PortFault extends FleetPort, PortDiagnosis {
  readonly host: HostId;
  readonly from: HostId;
}

export interface PortCheck {
  readonly checked_by: readonly HostId[];
  readonly faults: readonly PortFaultItem[];
}

interface Probe extends FleetPort {
  readonly outcome: PortOutcome;
}

/** Consecutive rounds with the same outcomes. A fault takes two, since one lost packet does not prove a firewall. */
interface Streak {
  readonly probes: readonly Probe[];
  readonly sinceMs: number;
  readonly isConfirmed: boolean;
  /** Whether the peer has sent anything since the first round. A peer that has just died is still `up`. */
  readonly isAlive: boolean;
}

/** Limit on the suspect peers (down or with a blocked port) probed per tick, and on the peers queried for doctor. */
const peersMax = 8;
const lookups = new Semaphore(1);

export class PortMonitor implements Service {
  readonly tickMs = 5_000;
  readonly #deps: Dependencies;
  readonly #streaks = new Map<HostId, Streak>();
  /** The token of each peer's probe round in progress. A round whose token was replaced or removed is outdated. */
  readonly #running = new Map<HostId, symbol>();
  #round = 0;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    dependencies.rpc.register({ probePorts: (from) => this.#probeFor(from) });
  }

  get faults(): readonly PortFault[] {
    return this.#peers().flatMap((peer) => {
      const { hostId } = peer.member;
      const streak = this.#streaks.get(hostId);
      const isUp = peer.state === "up";
      const isKnown = streak?.isConfirmed === true && (streak.isAlive || !isUp);
      return [...(isKnown ? this.#diagnose(hostId, streak.probes, isUp) : []), ...this.#leaseFaults(peer)];
    });
  }

  tick(): void {
    const peers = this.#peers();
    const isSuspect = ({ member, state }: MemberStatus) => state === "down" || this.#streaks.has(member.hostId);
    const suspects = peers.filter(isSuspect);
    const others = peers.filter((peer) => !isSuspect(peer));
    const round = this.#round++;
    for (const peer of [...rotate(suspects, round, peersMax), ...rotate(others, round, 1)]) void this.#watch(peer);
  }

  onPeerUp(host: HostId): void {
    this.#streaks.delete(host);
    this.#running.delete(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#streaks, members);
  }

  async check(): Promise<PortCheck> {
    const upFirst = this.#peers().toSorted((a, b) => Number(b.state === "up") - Number(a.state === "up"));
    const peers = upFirst.slice(0, peersMax);
    const reports = await Promise.all(
      peers.map(async (peer) => {
        const { hostId } = peer.member;
        const probes = await this.#probe(peer);
        // Sent after the probes, so that a response proves that the peer was alive during them.
        const response = await this.#deps.rpc.call(hostId, "probePorts", {}).catch(unanswered);
        if (response === undefined && peer.state === "up") return { faults: [] };
        const inbound = (response?.faults ?? []).map((fault) => ({
          ...fault,
          from: hostId,
          host: this.#deps.home.self,
        }));
        const faults = [...inbound, ...this.#diagnose(hostId, probes, response !== undefined)];
        return { faults, by: response?.isProbed === true ? hostId : undefined };
      }),
    );
    const faults = [...reports.flatMap((report) => report.faults), ...peers.flatMap((peer) => this.#leaseFaults(peer))];
    return {
      checked_by: reports.flatMap(({ by }) => by ?? []),
      faults: faults.map(({ isFirewall, ...fault }) => ({ ...fault, firewall: isFirewall })),
    };
  }

  async #watch(peer: MemberStatus): Promise<void> {
    const { hostId } = peer.member;
    if (this.#running.has(hostId)) return;
    const token = Symbol();
    this.#running.set(hostId, token);
    const probes = await this.#probe(peer, { isRoutine: true });
    if (this.#running.get(hostId) !== token) return;
    this.#running.delete(hostId);
    if (probes.every(isAsExpected) && peer.state !== "down") return void this.#streaks.delete(hostId);
    const last = this.#streaks.get(hostId);
    const nowMs = this.#deps.clock.now().bootMs;
    const isConfirmed = last !== undefined && isDeepStrictEqual(last.probes, probes);
    const sinceMs = isConfirmed ? last.sinceMs : nowMs;
    const heardAgeMs = this.#peer(hostId)?.heardAgeMs ?? Number.POSITIVE_INFINITY;
    this.#streaks.set(hostId, { probes, sinceMs, isConfirmed, isAlive: heardAgeMs < nowMs - sinceMs });
    if (last === undefined) await this.#watch(peer);
  }

  /** The migration port is assumed to be the same on all hosts, and normally has no listener. */
  async #probe(peer: MemberStatus, { isRoutine = false } = {}): Promise<readonly Probe[]> {
    const { port, address } = this.#deps.agent.moves;
    const endpoints = (await endpointsOfPeer(peer)).filter((endpoint) => !isRoutine || !isLoopback(endpoint));
    const remote = endpoints.filter((endpoint) => !isLoopback(endpoint));
    const probes = await Promise.all([
      probeAs("peers", endpoints),
      probeAs("migration", address === "" && this.#canMigrate(peer) ? atPort(remote, port) : []),
    ]);
    return probes.flat();
  }

  /** The requesting peer opens its migration port for this, so that a firewall's forged reset is detected too. */
  async #probeFor(host: HostId) {
    const { rpc } = this.#deps;
    const peer = this.#peer(host);
    const endpoints = peer === undefined ? [] : await endpointsOfPeer(peer);
    if (peer === undefined || endpoints.length === 0) return { isProbed: false, faults: [] };
    const id = randomId();
    const migration = this.#canMigrate(peer) ? await rpc.call(host, "knock", { id }).catch(unanswered) : undefined;
    const listed = endpoints.filter(
      ({ ip }) => migration !== undefined && (migration.address === "" || migration.address === ip),
    );
    const joins = endpoints.filter((one) => !isLoopback(one)).map(({ ip, port }) => ({ ip, port: port + 1 }));
    const probes = await Promise.all([
      probeAs("peers", endpoints),
      probeAs("migration", atPort(listed, migration?.port ?? 0)),
      probeAs("join", joins),
    ]);
    if (migration !== undefined) await rpc.call(host, "drop", { id }).catch(unanswered);
    const faults = probes.flat().flatMap(({ outcome, ...port }) => {
      const diagnosis = diagnosePort(host, port, { outcome, isHostUp: true, isListening: port.purpose !== "join" });
      return diagnosis === undefined || (port.purpose === "join" && !diagnosis.isFirewall)
        ? []
        : [{ ...port, ...diagnosis }];
    });
    return {
      isProbed: probes[0].every(({ outcome }) => outcome !== "unknown"),
      faults: [...faults, ...this.#leaseFaults(peer)],
    };
  }

  #diagnose(host: HostId, probes: readonly Probe[], isAgentUp: boolean): readonly PortFault[] {
    const from = this.#deps.home.self;
    const isHostUp = isAgentUp || probes.some(({ outcome }) => isAnswer(outcome));
    return probes.flatMap(({ outcome, ...port }): PortFault[] => {
      const isPeerPort = port.purpose === "peers";
      if (isPeerPort && outcome === "open" && !isAgentUp) {
        const text = `port ${port.port}/tcp (peers) of ${host} is open, but no link forms: its agent hangs or refuses this host, or a firewall blocks that port on ${from}`;
        return [{ ...port, host: from, from: host, code: "FIREWALL_SUSPECTED", isFirewall: false, text }];
      }
      const diagnosis = diagnosePort(host, port, { outcome, isHostUp, isListening: isPeerPort && isAgentUp });
      return diagnosis !== undefined && (isPeerPort || diagnosis.isFirewall)
        ? [{ ...port, ...diagnosis, host, from }]
        : [];
    });
  }

  #leaseFaults({ member: { hostId: host, addresses } }: MemberStatus): readonly PortFault[] {
    if (!this.#deps.leaseChannel.blocked.includes(host)) return [];
    const from = this.#deps.home.self;
    const port = Number(addresses[0]?.split("/").at(-1) ?? 0);
    const text = `port ${port}/udp (lease) of ${host} does not answer, while TCP does: a firewall on ${host} or ${from} blocks it, or the lease thread of ${host} is not listening`;
    return [{ purpose: "lease", port, host, from, code: "FIREWALL_SUSPECTED", isFirewall: false, text }];
  }

  #canMigrate({ member }: MemberStatus): boolean {
    const { home, membership } = this.#deps;
    return home.hypervisor && membership.members.members.some((one) => one.hostId === member.hostId && one.hypervisor);
  }

  #peer(host: HostId): MemberStatus | undefined {
    return this.#peers().find(({ member }) => member.hostId === host);
  }

  #peers(): readonly MemberStatus[] {
    const { network, home } = this.#deps;
    return network.members().filter(({ member, state }) => member.hostId !== home.self && state !== "incompatible");
  }
}

function isAsExpected({ purpose, outcome }: Probe): boolean {
  return purpose === "peers" ? outcome === "open" : isAnswer(outcome);
}

async function probeAs(purpose: FleetPort["purpose"], endpoints: readonly Endpoint[]): Promise<readonly Probe[]> {
  const [first] = endpoints;
  return first === undefined ? [] : [{ purpose, port: first.port, outcome: await probePort(endpoints) }];
}

async function endpointsOfPeer({ member }: MemberStatus): Promise<readonly Endpoint[]> {
  const endpoints: Endpoint[] = [];
  // Resolve one name at a time across all peers, so that a hung name server cannot occupy the thread pool.
  for (const address of member.addresses)
    endpoints.push(
      ...(await (address.startsWith("/dns") ? lookups.run(() => endpointsOf(address)) : endpointsOf(address))),
    );
  return endpoints;
}

function atPort(endpoints: readonly Endpoint[], port: number): readonly Endpoint[] {
  return endpoints.map(({ ip }) => ({ ip, port }));
}

function rotate<T>(items: readonly T[], round: number, count: number): readonly T[] {
  const start = (round * count) % items.length;
  return [...items.slice(start), ...items.slice(0, start)].slice(0, count);
}

function unanswered(error: unknown): undefined {
  if (error instanceof AgentError) return undefined;
  throw error;
}
