/** The fleet of docker-compose.yml, driven only through deploy/compose.sh, with a recorder on each hypervisor. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type Overlap, overlapsOf } from "../../support/fleet/run-record.ts";
import { until } from "../../support/until.ts";
import { NodeRecorder, spansOf } from "./node-recorder.ts";

const script = fileURLToPath(new URL("../../../deploy/compose.sh", import.meta.url));

export type States = ReadonlyMap<string, string>;

export interface ComposeFleetInit {
  readonly hypervisors: readonly string[];
  readonly guests: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

export class ComposeFleet {
  readonly hypervisors: readonly string[];
  readonly guests: readonly string[];
  readonly #environment: NodeJS.ProcessEnv;
  readonly #recorder = new NodeRecorder();

  constructor({ hypervisors, guests, environment }: ComposeFleetInit) {
    this.hypervisors = hypervisors;
    this.guests = guests;
    this.#environment = environment;
  }

  async compose(...args: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)(script, args, { env: this.#environment, maxBuffer: 16 << 20 });
    return stdout;
  }

  async up(...options: readonly string[]): Promise<string> {
    await this.down();
    // Do not rebuild: the engine no longer has network access, and the sources may have changed.
    const output = await this.compose("up", "--no-build", ...options);
    for (const node of this.hypervisors) this.#listen(node);
    return output;
  }

  async down(): Promise<void> {
    this.#recorder.close();
    await this.compose("down");
  }

  /** Cuts a node's power. The end of its guests is recorded here, because no process is left to report it. */
  async kill(node: string): Promise<void> {
    await this.compose("kill", node);
    this.#recorder.recordPowerCut(node, this.guests, Date.now());
  }

  /** Powers all nodes on again, and waits until `node` responds. */
  async powerOn(node: string): Promise<void> {
    await this.compose("heal");
    await this.until(`${node} answers again`, 90_000, async () => {
      this.#listen(node);
      return (await this.compose("exec", node, "berth", "status").catch(() => "")) !== "";
    });
  }

  /** Returns the output of `watch` up to the beginning of its second refresh. */
  async firstWatchOutput(): Promise<string> {
    // Use a separate process group, so that the script's `sleep` child is killed too.
    const watch = spawn(script, ["watch"], {
      env: this.#environment,
      stdio: ["ignore", "pipe", "ignore"],
      detached: true,
    });
    watch.on("error", () => {});
    let text = "";
    watch.stdout.setEncoding("utf8").on("data", (chunk) => {
      text += chunk;
    });
    const gone = once(watch, "close");
    try {
      await this.until("a fleet is watched", 60_000, async () => /sees it:\n(.+\n)+\S*h1 /.test(text));
    } finally {
      if (watch.pid !== undefined) process.kill(-watch.pid, "SIGKILL");
      await gone;
    }
    return text;
  }

  /** Returns an empty map if the node's libvirtd does not respond. */
  async states(node: string): Promise<States> {
    const list = ["virsh", "-q", "-c", "qemu:///system", "list", "--all"];
    const text = await this.compose("exec", node, ...list).catch(() => "");
    const rows = text.split("\n").map((row) => /^\s*\S+\s+(\S+)\s+(.+?)\s*$/.exec(row) ?? []);
    return new Map(rows.flatMap(([, guest, state]) => (guest && state ? [[guest, state] as const] : [])));
  }

  async ownerOf(guest: string): Promise<string> {
    for (const node of this.hypervisors) if ((await this.states(node)).get(guest) === "running") return node;
    throw new Error(`${guest} runs nowhere`);
  }

  /** Waits until every guest runs on exactly one node of `among` and `also` is true for the nodes' states. */
  async settled(
    among: readonly string[] = this.hypervisors,
    also: (all: readonly States[]) => boolean = () => true,
  ): Promise<void> {
    await this.until(`every guest runs on exactly one of ${among.join(", ")}`, 90_000, async () => {
      const all = await Promise.all(among.map((node) => this.states(node)));
      return (
        this.guests.every((guest) => all.filter((states) => states.get(guest) === "running").length === 1) && also(all)
      );
    });
  }

  async until(what: string, withinMs: number, holds: () => Promise<boolean>): Promise<void> {
    await until(what, holds, withinMs, 200, async () => {
      const now = await this.compose("watch", "--once").catch(String);
      const logs = await this.compose("logs").catch(String);
      return `${now}\n${logs.slice(-8_000)}`;
    });
  }

  /** @throws Error if no events were recorded, because an empty result would then prove nothing */
  overlaps(): readonly Overlap[] {
    if (this.#recorder.events.length === 0) throw new Error("no node reported any lifecycle event");
    return overlapsOf(spansOf(this.#recorder.events, Date.now()));
  }

  get changes(): number {
    return this.#recorder.events.length;
  }

  #listen(node: string): void {
    this.#recorder.listen(node, [script, "exec", node], this.#environment);
  }
}
