/**
 * The network between private hosts: a bridge in a namespace owned by the test, with a veth link to each host. A cut
 * silently drops frames on the bridge in one direction. The namespace's only process waits on a pipe from the test, so
 * the bridge and all links disappear when the test dies for any reason.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";

const run = promisify(execFile);

/** A rule that drops frames from one host to another. `share` is the fraction dropped, from 0 to 1 (default 1). */
export interface Cut {
  readonly from: string;
  readonly to: string;
  readonly share?: number;
  /** Only frames from or to this TCP or UDP port, or range of ports. */
  readonly port?: number | `${number}-${number}`;
}

export class Fabric {
  /** A subnet that stands for a second network, which no cut affects. */
  sparedNetwork: string | undefined;
  readonly #holder: ChildProcess;
  #cuts: readonly Cut[] = [];

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  /** If the bridge has an `address`, commands that {@link enter} its namespace reach every host regardless of cuts. */
  static async start(address?: string): Promise<Fabric> {
    // A bridge without its own MAC address adopts that of a port, and changes it as ports are added and removed.
    const bridge = "ip link add lan address 02:00:00:00:00:fe type bridge && ip link set lan up && ip link set lo up";
    const script = `${bridge} ${address === undefined ? "" : `&& ip addr add ${address}/24 dev lan`} && echo up && exec cat`;
    const holder = spawn("unshare", ["-n", "sh", "-c", script], { stdio: ["pipe", "pipe", "inherit"] });
    const ended = once(holder, "exit").then(([code]) => {
      throw new Error(`the namespace of the bridge ended with status ${code}`);
    });
    await Promise.race([once(holder.stdout, "data"), ended]);
    ended.catch(() => {});
    return new Fabric(holder);
  }

  /** Adds a link to the network namespace of process `pid`, where it appears as `eth0` with this address. */
  async connect(host: string, pid: number, address: string, mac: string): Promise<void> {
    await this.disconnect(host);
    // Keep the MAC address across boots, as a real host does, because the peers still have it in their ARP caches.
    const script = `ip link add ${host} type veth peer name eth0 address ${mac} netns ${pid} && ip link set ${host} master lan up`;
    await this.#inside(script);
    await run("nsenter", [
      "-t",
      String(pid),
      "-n",
      "sh",
      "-c",
      `ip addr add ${address}/24 dev eth0 && ip link set eth0 up`,
    ]);
  }

  async addTap(host: string): Promise<void> {
    await this.#inside(
      `ip link show ${host} || { ip tuntap add ${host} mode tap && ip link set ${host} master lan up; }`,
    );
  }

  enter(...command: readonly string[]): [string, ...string[]] {
    return ["nsenter", "-t", String(this.#holder.pid), "-n", ...command];
  }

  /** Removes the host's link, so that no further frame leaves the host, not even a goodbye message. */
  async disconnect(host: string): Promise<void> {
    await this.#inside(`ip link del ${host} 2>/dev/null || true`);
  }

  /** Replaces all cuts. An empty list heals the network. */
  async cut(cuts: readonly Cut[]): Promise<void> {
    this.#cuts = cuts;
    const rules = cuts.flatMap(({ from, to, share = 1, port }) => {
      const chance = share >= 1 ? "" : `numgen random mod 1000 < ${Math.round(share * 1000)} `;
      const matches =
        port === undefined ? [""] : ["sport", "dport"].map((end) => `meta l4proto { tcp, udp } th ${end} ${port} `);
      return matches.map(
        (match) => `add rule bridge berth cut iifname "${from}" oifname "${to}" ${match}${chance}drop`,
      );
    });
    if (this.sparedNetwork !== undefined)
      rules.unshift(
        ...["arp saddr ip", "ip saddr"].map((at) => `add rule bridge berth cut ${at} ${this.sparedNetwork} accept`),
      );
    const chain = "add chain bridge berth cut { type filter hook forward priority 0; }";
    await this.#inside(
      `nft -f - <<'RULES'\nadd table bridge berth\n${chain}\nflush chain bridge berth cut\n${rules.join("\n")}\nRULES`,
    );
  }

  get cuts(): readonly Cut[] {
    return this.#cuts;
  }

  async close(): Promise<void> {
    if (this.#holder.exitCode !== null || this.#holder.signalCode !== null) return;
    this.#holder.kill("SIGKILL");
    await once(this.#holder, "exit");
  }

  async #inside(script: string): Promise<void> {
    const [file, ...args] = this.enter("sh", "-c", script);
    await run(file, args);
  }
}

/** Returns the cuts that partition two groups of hosts from each other in both directions. */
export function between(one: readonly string[], other: readonly string[]): readonly Cut[] {
  return one.flatMap((a) =>
    other.flatMap((b) => [
      { from: a, to: b },
      { from: b, to: a },
    ]),
  );
}
