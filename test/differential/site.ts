/** A fleet of three hosts, and one plain libvirt host that has its own files at the same paths. */

import { globSync, mkdirSync } from "node:fs";
import { run } from "../../packages/cli/test/support/terminal-double.ts";
import { Client, type Exit } from "../support/fleet/client.ts";
import { Fleet, type ProfileName } from "../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../support/fleet/fleet-host.ts";
import { agentOf } from "../support/fleet/moving-fleet.ts";
import { type PrivateLibvirtd, startLibvirtd } from "../support/libvirtd.ts";
import { until } from "../support/until.ts";
import { secretScript } from "./guest.ts";

export interface SiteOptions {
  /** The checkout whose agents are tested. @default this one */
  readonly checkout?: string | undefined;
  /** Runs without Berth, so that any difference is the test's own fault. */
  readonly control?: boolean | undefined;
}

export class Site {
  readonly fleet: Fleet;
  readonly twin: PrivateLibvirtd;
  readonly isControl: boolean;
  #policy = "";
  #client: Client | undefined;

  private constructor(fleet: Fleet, twin: PrivateLibvirtd, isControl: boolean) {
    this.fleet = fleet;
    this.twin = twin;
    this.isControl = isControl;
  }

  static async start({ checkout, control = false }: SiteOptions, profile: ProfileName): Promise<Site> {
    const init = { profile, guests: [], config: ["pass_period: 5"], berth: false, hook: !control } as const;
    const [fleet, twin] = await Promise.all([Fleet.start({ ...init, ...(checkout && { checkout }) }), startLibvirtd()]);
    mkdirSync(`${fleet.storage}-twin`);
    await twin.run("mount", "--bind", `${fleet.storage}-twin`, fleet.storage);
    return new Site(fleet, twin, control);
  }

  get upHosts(): readonly FleetHost[] {
    return this.fleet.hosts.filter(({ isUp }) => isUp);
  }

  /** Imports guests that run on h1, and starts Berth. */
  async manage(full: readonly string[], placementOnly: readonly string[]): Promise<void> {
    const h1 = this.fleet.host("h1");
    const imported = async (names: readonly string[], ...flags: string[]) =>
      names.length === 0 ? "" : (await h1.libvirtd.run(launcher, "import", "--host", "any", ...flags, ...names)).stdout;
    const parts = await Promise.all([imported(full), imported(placementOnly, "--placement-only")]);
    this.editPolicy(() => parts.join("\n"));
    // The service units give both daemons priority over guests and tools.
    for (const host of this.fleet.hosts) host.wrapperOf = () => ["nice", "-n", "-10"];
    // As in the tutorial, the host that has the guests comes first.
    await Promise.all(this.fleet.hosts.map((host) => host.start("dead-man")));
    await h1.start("agent");
    await this.fleet.until("h1 has started", () => h1.daemon("agent").log().includes("AGENT_STARTED"), {
      withinMs: 60_000,
      everyMs: 100,
    });
    await Promise.all(this.fleet.hosts.slice(1).map((host) => host.start("agent")));
    await this.fleet.calm([]);
    let pending: readonly string[] = [];
    const isAdopted = async () => {
      pending = await pendingAdoptions(h1, full.length);
      return pending.length === 0;
    };
    const why = () => [...pending, this.fleet.keepLogs()].join("\n");
    await until("h1 has adopted the guests", isAdopted, 120_000, 250, why);
  }

  editPolicy(edit: (text: string) => string): void {
    this.#policy = edit(this.#policy);
    for (const host of this.fleet.hosts) host.writePolicy(this.#policy);
  }

  /** Runs a command in this process, which saves the start of Node. @throws Error with the output if it fails */
  async berth(host: FleetHost, line: string): Promise<string> {
    const environment = { USER: "ops", BERTH_SOCKET: host.socketPath, BERTH_STATE_DIR: host.stateDir };
    const { exitCode, stdout, stderr } = await run(line.split(" "), { environment });
    if (exitCode !== 0) throw new Error(`berth ${line}: ${stdout}${stderr}`.replace(/\s+/g, " "));
    return stdout + stderr;
  }

  /** Runs a command on h1, which has the fleet key and the policy's files. */
  command(line: string): Promise<Exit> {
    if (!this.#client?.isUsable) this.#client = new Client(this.fleet.host("h1"));
    return this.#client.run(line);
  }

  async defineSecret(): Promise<void> {
    for (const host of [this.twin, ...this.upHosts.map(({ libvirtd }) => libvirtd)])
      await host.run("sh", "-ec", secretScript);
  }

  /** Returns each of the guest's events as its code and text. */
  async eventsOf(guest: string): Promise<string[]> {
    if (this.isControl) return [];
    const lists = await Promise.all(this.upHosts.map((host) => agentOf(host).events({ guest })));
    return lists.flatMap(({ items }) => items.map(({ code, text }) => `${code} ${text}`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.twin.stop();
    await this.fleet.stop();
  }
}

/** Says what is missing until the host owns every guest, and both other hosts have checked it. */
async function pendingAdoptions(host: FleetHost, definitions: number): Promise<string[]> {
  const { items } = await agentOf(host).list("guests");
  const unprotected = items.flatMap(({ name, owner, failover }) => {
    const withoutData = failover?.obstacles.filter(({ why }) => why.includes("the data is on")) ?? [];
    const isProtected = owner === host.name && (failover?.ready.length ?? 0) + withoutData.length === 2;
    return isProtected ? [] : `${name} is owned by ${owner}: ${JSON.stringify(failover)}`;
  });
  // Until policy has been applied once, Berth cannot tell an operator's change from a change of policy.
  const applied = globSync(`${host.stateDir}/applied/*.definition`).length;
  return applied < definitions ? [...unprotected, `${applied} of ${definitions} definitions are applied`] : unprotected;
}
