import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { OperatorCommand } from "@berth/claims";
import { createFleet, openFleetHome } from "@berth/fleet/membership/fleet-home";
import { invite } from "@berth/fleet/membership/invite";
import { type JoinInit, joinFleet } from "@berth/fleet/membership/join-fleet";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { loadHostKey } from "@berth/p2p/identity/host-key";
import { Libp2pNetwork } from "@berth/p2p/libp2p-network";
import type { FleetHome } from "@berth/p2p/member-document";
import type { PeerLogLine } from "@berth/p2p/peer-network";
import { expect } from "vitest";
import { ownLoopback } from "../../../../test/support/loopback.ts";
import { ServiceGroup } from "../../src/daemon/service-group.ts";
import { MembershipManager } from "../../src/membership/membership-manager.ts";

/** One host of a fleet on loopback, with real files, peer network and membership manager, but no ownership protocol. */
export interface RunningHost {
  readonly stateDir: string;
  readonly home: FleetHome;
  readonly network: Libp2pNetwork;
  readonly manager: MembershipManager;
  readonly operated: OperatorCommand[];
  readonly log: { readonly code: string; readonly text: string }[];
  readonly peerLog: PeerLogLine[];
  stop(): Promise<void>;
}

/** The state directories and hosts of one test. Disposing of the fixture stops and removes them all. */
export class MembershipFixture implements AsyncDisposable {
  readonly #root = mkdtempSync(join(tmpdir(), "berth-ground-"));
  readonly #running = new Set<RunningHost>();
  #count = 0;

  newStateDir(): string {
    this.#count += 1;
    return join(this.#root, `h${this.#count}`);
  }

  /** Creates a fleet whose join listener has a real port. */
  async create(host: string, fleet = "blue"): Promise<FleetHome> {
    const [listen, joinListen] = [freeAddress(), freeAddress()];
    return await createFleet(this.newStateDir(), { fleet, host, listen, joinListen });
  }

  async start(stateDir: string, disk?: string): Promise<RunningHost> {
    const home = openFleetHome(stateDir);
    const key = await loadHostKey(stateDir);
    const operated: OperatorCommand[] = [];
    const log: RunningHost["log"] = [];
    const peerLog: PeerLogLine[] = [];
    const { fleet, self, listen } = home;
    const network = new Libp2pNetwork({
      fleet,
      self,
      key,
      listen,
      members: [],
      fenceMs: 2_000,
      log: (line) => peerLog.push(line),
    });
    await network.start();
    const write = (code: string, text: string) => void log.push({ code, text });
    const manager = new MembershipManager({
      home,
      key,
      network,
      operate: (command) => operated.push(command),
      config: () => home.founding,
      disk: disk ?? (await diskOf(stateDir)),
      log: { info: write, warn: write, error: write },
    });
    const group = new ServiceGroup([manager]);
    const unsubscribe = group.listen(network);
    await group.start();
    const host: RunningHost = {
      stateDir,
      home,
      network,
      manager,
      operated,
      log,
      peerLog,
      stop: async () => {
        if (!this.#running.delete(host)) return;
        unsubscribe();
        await group.stop();
        await network.stop();
      },
    };
    this.#running.add(host);
    return host;
  }

  async token(stateDir: string, change: Partial<Parameters<typeof invite>[1]> = {}): Promise<string> {
    return (await invite(stateDir, { nowMs: Date.now(), ...change })).text;
  }

  /** Joins the fleet under the given name, without starting the host. */
  async join(token: string, host: string, change: Partial<JoinInit> = {}): Promise<FleetHome> {
    const init = { token, host, release: "0.6.0", waitMs: 20_000, listen: freeAddress() };
    return await joinFleet(this.newStateDir(), { ...init, ...change });
  }

  /** Starts a connected fleet of `count` hosts. The first has the fleet key. */
  async startFleet(count: number): Promise<RunningHost[]> {
    const first = await this.create("h1");
    const hosts = [await this.start(first.stateDir)];
    for (let index = 2; index <= count; index += 1) {
      const { stateDir } = await this.join(await this.token(first.stateDir), `h${index}`);
      hosts.push(await this.start(stateDir));
    }
    await expect.poll(() => hosts.map(upOf), soon).toEqual(hosts.map(() => count - 1));
    return hosts;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running].map((host) => host.stop()));
    rmSync(this.#root, { recursive: true, force: true });
  }
}

export function upOf({ network }: RunningHost): number {
  return network.members().filter(({ state }) => state === "up").length;
}

export const soon = { timeout: 30_000, interval: 20 };

/** Returns an address that nothing listens on. */
export function freeAddress(): string[] {
  return [`/ip4/${ownLoopback()}/tcp/7946`];
}

async function diskOf(stateDir: string): Promise<string> {
  const store = await openRecordStore(join(stateDir, "store"));
  await store.close();
  return store.diskId;
}
