/** A fleet of docker-compose.yml, driven by deploy/compose.sh alone as a person would, with a recorder at each hypervisor. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type Overlap, overlapsOf } from "../../support/fleet/run-record.ts";
import { NodeRecorder, spansOf } from "./node-recorder.ts";

const script = fileURLToPath(new URL("../../../deploy/compose.sh", import.meta.url));

/** State by guest, as a node's own libvirtd says. */
export type States = ReadonlyMap<string, string>;

/** What a fleet is made of. */
export interface ComposeFleetInit {
  /** Nodes that run guests. */
  readonly hypervisors: readonly string[];
  /** What the policy promises. */
  readonly guests: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

/** Up after `up`, away after `down`. */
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

  /** Runs deploy/compose.sh. @returns what it printed. Rejects where it ends with another status than 0. */
  async compose(...args: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)(script, args, { env: this.#environment, maxBuffer: 16 << 20 });
    return stdout;
  }

  /** The one command. @returns what it says when the fleet is up */
  async up(...options: readonly string[]): Promise<string> {
    await this.down();
    // Not built anew: the engine has no network any more, and a developer may be at work on the sources.
    const said = await this.compose("up", "--no-build", ...options);
    for (const node of this.hypervisors) this.#listen(node);
    return said;
  }

  async down(): Promise<void> {
    this.#recorder.close();
    await this.compose("down");
  }

  /** Cuts the power of a node: from then on it runs nothing, and no process is left to say so. */
  async kill(node: string): Promise<void> {
    await this.compose("kill", node);
    this.#recorder.cutOff(node, this.guests, Date.now());
  }

  /** Powers everything on again, and waits until `node` answers. */
  async powerOn(node: string): Promise<void> {
    await this.compose("heal");
    await this.until(`${node} answers again`, 90_000, async () => {
      this.#listen(node);
      return (await this.compose("exec", node, "berth", "status").catch(() => "")) !== "";
    });
  }

  /** What `watch` shows first, up to its end and the beginning of the next. */
  async firstLook(): Promise<string> {
    // A group of its own, because the script sleeps in a child.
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

  /** Empty where the node's libvirtd does not answer. */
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

  /** Waits until every guest runs on exactly one of `among`, and until `also` holds of their states. */
  async settled(
    among: readonly string[] = this.hypervisors,
    also: (all: readonly States[]) => boolean = () => true,
  ): Promise<void> {
    await this.until(`every guest runs on exactly one of ${among.join(", ")}`, 90_000, async () => {
      const all = await Promise.all(among.map((node) => this.states(node)));
      return this.guests.every((guest) => all.filter((one) => one.get(guest) === "running").length === 1) && also(all);
    });
  }

  /** @throws Error with what every node and the logs say, where it does not come true in time */
  async until(what: string, withinMs: number, holds: () => Promise<boolean>): Promise<void> {
    const endMs = performance.now() + withinMs;
    while (!(await holds())) {
      if (performance.now() > endMs) {
        const now = await this.compose("watch", "--once").catch(String);
        const logs = await this.compose("logs").catch(String);
        throw new Error(`not within ${withinMs / 1000} s: ${what}\n${now}\n${logs.slice(-8_000)}`);
      }
      await delay(200);
    }
  }

  /** Times in which a guest ran twice. @throws Error where nothing was recorded at all: that shows nothing */
  overlaps(): readonly Overlap[] {
    if (this.#recorder.events.length === 0) throw new Error("no node told of any guest's life");
    return overlapsOf(spansOf(this.#recorder.events, Date.now()));
  }

  /** How many changes in guests' lives were told so far. */
  get changes(): number {
    return this.#recorder.events.length;
  }

  #listen(node: string): void {
    this.#recorder.listen(node, [script, "exec", node], this.#environment);
  }
}
