import type { KeyObject } from "node:crypto";
import type { HostId } from "@berth/claims";
import type { Obstacle } from "@berth/drivers/migration-driver";
import { openingAdvice } from "@berth/fleet/ports/port-diagnosis";
import { usableAddresses } from "@berth/p2p/discovery/usable-addresses";
import { publicKeyOfPeer } from "@berth/p2p/identity/host-key";
import type { MemberStatus, PeerNetwork } from "@berth/p2p/peer-network";
import { randomId } from "@berth/p2p/requests";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { MoveSettings } from "@berth/runtime/config/move-settings";
import { isPeerLost } from "../../core/lost-peers.ts";
import type { Caller } from "../../core/rpc.ts";
import type { MigrationEndpoint, moveCalls } from "../calls.ts";
import { DirectStreams } from "./direct-streams.ts";
import type { Tunnel } from "./link-ends.ts";
import { MoveLink } from "./move-link.ts";

export interface FleetLinksInit {
  readonly network: Pick<PeerNetwork, "members">;
  readonly key: KeyObject;
  /** Multiaddrs on which this host listens for peers. */
  readonly listen: readonly string[];
  readonly settings: MoveSettings;
  readonly runDir: string;
}

/** How long a link test keeps the port open, and how long its result is reused for the other guests of a drain. */
const trialMs = 10_000;

export class FleetLinks {
  readonly direct: DirectStreams;
  readonly #init: FleetLinksInit;
  readonly #link: MoveLink;
  readonly #trials = new Map<HostId, Promise<Obstacle | undefined>>();
  readonly #directTrials = new Map<HostId, Promise<string | undefined>>();

  constructor(init: FleetLinksInit) {
    this.#init = init;
    this.#link = new MoveLink(init.key);
    this.direct = new DirectStreams(init.settings, init.runDir);
  }

  isUp(host: HostId): boolean {
    return this.#peer(host)?.state === "up";
  }

  isLost(host: HostId): boolean {
    return isPeerLost(this.#peer(host));
  }

  async admit(id: string, from: HostId, sockets: Tunnel["sockets"]): Promise<MigrationEndpoint> {
    const { address, port } = this.#init.settings;
    const addresses = address === "" ? hostsOf(await usableAddresses(this.#init.listen)) : [address];
    return { address, port: await this.#link.admit({ id, key: this.#keyOf(from), sockets }, { addresses, port }) };
  }

  dial(id: string, to: HostId, { address, port }: MigrationEndpoint, sockets: Tunnel["sockets"]): Promise<void> {
    const addresses = address === "" ? hostsOf(this.#peer(to)?.member.addresses ?? []) : [address];
    return this.#link.dial({ id, key: this.#keyOf(to), sockets }, { addresses, port });
  }

  /** Admits a link test: a handshake that is not connected to any socket. */
  admitTrial(id: string, from: HostId): Promise<MigrationEndpoint> {
    setTimeout(() => void this.close(id), trialMs).unref();
    return this.admit(id, from, {});
  }

  admitDirectTrial(id: string): Promise<MigrationEndpoint> {
    setTimeout(() => void this.close(id), trialMs).unref();
    return this.direct.admitTrial(id);
  }

  /** Tests the link to a host, to detect a firewall before any guest is affected. */
  testLink(to: HostId, rpc: Caller<typeof moveCalls>): Promise<Obstacle | undefined> {
    return cachedTrial(this.#trials, to, () => this.#try(to, rpc));
  }

  /** Tests the direct transport to a host. @returns the reason, if any, why it cannot be used */
  tryDirect(to: HostId, rpc: Caller<typeof moveCalls>): Promise<string | undefined> {
    return cachedTrial(this.#directTrials, to, () => this.#tryDirect(to, rpc));
  }

  /** May be called repeatedly, because the hypervisor may open a direct stream afterwards. Never rejects. */
  async cut(id: string): Promise<void> {
    await Promise.all([this.#link.close(id), this.direct.cut(id)]);
  }

  async close(id: string): Promise<void> {
    await Promise.all([this.#link.close(id), this.direct.close(id)]);
  }

  stop(): void {
    this.#link.stop();
    void this.direct.closeAll();
  }

  async #tryDirect(to: HostId, rpc: Caller<typeof moveCalls>): Promise<string | undefined> {
    const id = randomId();
    const endpoint = await rpc.call(to, "knockDirect", { id }).catch(reasonOf);
    if (typeof endpoint === "string") return endpoint;
    const failure = await this.direct.probe(endpoint).then(() => undefined, reasonOf);
    await rpc.call(to, "drop", { id });
    return (
      failure &&
      `port ${endpoint.port} of ${to} is unreachable (${failure}): allow the firewall service berth-direct there`
    );
  }

  async #try(to: HostId, rpc: Caller<typeof moveCalls>): Promise<Obstacle | undefined> {
    const id = randomId();
    const endpoint = await rpc.call(to, "knock", { id });
    const failure = await this.dial(id, to, endpoint, {}).then(() => undefined, reasonOf);
    await this.close(id);
    // This throws if the whole host is down, so that an outage is not taken for a firewall, which restarts the guest.
    await rpc.call(to, "drop", { id });
    if (failure === undefined) return undefined;
    return {
      why: `port ${endpoint.port} of ${to} is unreachable (${failure})`,
      remedy: `allow TCP port ${endpoint.port} between the hosts: ${openingAdvice(to, { purpose: "migration", port: endpoint.port })}`,
    };
  }

  #peer(host: HostId): MemberStatus | undefined {
    return this.#init.network.members().find(({ member }) => member.hostId === host);
  }

  #keyOf(host: HostId): KeyObject {
    const peer = this.#peer(host);
    const key = peer && publicKeyOfPeer(peer.member.peerId);
    if (key === undefined) throw new AgentError("NOT_AUTHORISED", `${host} is not on the member list`);
    return key;
  }
}

function cachedTrial<Result>(
  trials: Map<HostId, Promise<Result>>,
  to: HostId,
  run: () => Promise<Result>,
): Promise<Result> {
  const known = trials.get(to);
  if (known !== undefined) return known;
  const trial = run();
  const forget = () => trials.delete(to);
  trial.then(() => setTimeout(forget, trialMs).unref(), forget);
  trials.set(to, trial);
  return trial;
}

function hostsOf(multiaddrs: readonly string[]): string[] {
  return [...new Set(multiaddrs.flatMap((address) => /([^/]+)\/tcp\//.exec(address)?.[1] ?? []))];
}
