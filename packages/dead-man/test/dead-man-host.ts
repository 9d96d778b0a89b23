import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { after, type DeadManFeed, type FeedGuest, type Now, type ProcessIdentity } from "@berth/claims";
import { type HostClock, openHostClock, readBootId } from "@berth/runtime/clock/host-clock";
import { type Connection, connect } from "node-libvirt";
import { type PrivateLibvirtd, startLibvirtd } from "../../../test/support/libvirtd.ts";
import { tinyGuestXml } from "../../../test/support/tiny-guest.ts";
import type { DeadManHeartbeat, DeadManLink } from "../src/dead-man-link.ts";
import { deadManPaths, openDeadManLink } from "../src/file-link.ts";
import { readTmpfsFile } from "../src/tmpfs-file.ts";

const main = fileURLToPath(new URL("../src/dead-man/main.ts", import.meta.url));
const feeder = fileURLToPath(new URL("./dead-man-feeder.ts", import.meta.url));

/** Kept between runs, as in the systemd unit. The cache halves the dead-man's startup time. */
const compileCache = join(tmpdir(), "berth-compile-cache");

export interface SeenEvent {
  readonly guest: string;
  readonly event: string;
  readonly at: Now;
}

/** Feed timeouts that are long enough for a loaded machine, so that no guest is killed that could have been paused. */
export const generousTimeouts = { killMs: 5_000, stopMs: 10_000, pollMs: 50 };

export class DeadManHost {
  readonly libvirtd: PrivateLibvirtd;
  readonly clock: HostClock;
  readonly bootId = readBootId();
  readonly connection: Connection;
  readonly seen: SeenEvent[] = [];
  #runs = 0;

  constructor(deps: { libvirtd: PrivateLibvirtd; clock: HostClock; connection: Connection }) {
    this.libvirtd = deps.libvirtd;
    this.clock = deps.clock;
    this.connection = deps.connection;
  }

  static async start(): Promise<DeadManHost> {
    const libvirtd = await startLibvirtd({ hostname: "dead-man-host" });
    const connection = await connect(libvirtd.qemuUri(), { keepAlive: false });
    const host = new DeadManHost({ libvirtd, clock: await openHostClock(), connection });
    await connection.domains.onLifecycle(({ domain, event }) => {
      host.seen.push({ guest: domain.name, event, at: host.clock.now() });
    });
    return host;
  }

  async guests(...names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.connection.domains.createXml(tinyGuestXml({ name }))));
  }

  async stateOf(name: string): Promise<string> {
    const { domains } = this.connection;
    const [found] = (await domains.allStats({ state: true }, { active: true })).filter((s) => s.domain.name === name);
    return found?.state?.state ?? "off";
  }

  processOf(name: string): ProcessIdentity {
    return this.identity(Number(readFileSync(this.libvirtd.outsidePath(`/run/libvirt/qemu/${name}.pid`), "utf8")));
  }

  identity(pid: number): ProcessIdentity {
    const stat = readFileSync(this.libvirtd.outsidePath(`/proc/${pid}/stat`), "utf8");
    return { pid, startTicks: Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19]) };
  }

  isRunning(process: ProcessIdentity): boolean {
    const stat = this.libvirtd.outsidePath(`/proc/${process.pid}/stat`);
    try {
      return (
        this.identity(process.pid).startTicks === process.startTicks && !/\) [ZX] /.test(readFileSync(stat, "utf8"))
      );
    } catch {
      return false;
    }
  }

  /** Creates a run directory in the private host's tmpfs, without starting a dead-man. */
  newRun(): DeadManRun {
    this.#runs += 1;
    return new DeadManRun(this, `/run/berth-${this.#runs}`);
  }

  async stop(): Promise<void> {
    await this.connection.close();
    await this.libvirtd.stop();
  }
}

export class DeadManRun {
  readonly link: DeadManLink;
  readonly #host: DeadManHost;
  readonly #inside: string;
  #log = "";

  constructor(host: DeadManHost, inside: string) {
    this.#host = host;
    this.#inside = inside;
    this.link = openDeadManLink(this.outside, host.bootId);
  }

  get outside(): string {
    return this.#host.libvirtd.outsidePath(this.#inside);
  }

  get log(): string {
    return this.#log;
  }

  /** Writes the list of owned guests that the dead-man reads after a reboot. */
  ownedGuests(file: string): void {
    mkdirSync(this.outside, { recursive: true });
    writeFileSync(`${this.outside}/owned-guests`, file);
  }

  feed(leaseMs: number, guests: readonly FeedGuest[], times: Partial<DeadManFeed> = {}): Now {
    const deadline = after(this.#host.clock.now(), leaseMs);
    this.link.writeFeed({ bootId: this.#host.bootId, deadline, ...generousTimeouts, guests, ...times });
    return deadline;
  }

  /** Starts a dead-man in the private host. It ends with that host at the latest. */
  startDeadMan(...options: readonly string[]): ChildProcess {
    return this.#spawn(process.execPath, main, ...this.#common(), ...options);
  }

  /** Starts a dead-man whose standard error is a full pipe to the shell command `reader`. */
  startDeadManLoggingTo(reader: string): ChildProcess {
    const pipeBytes = 65_536;
    const script = `{ head -c ${pipeBytes} /dev/zero >&2; exec "$0" "$@"; } 2>&1 >/dev/null | ${reader}`;
    return this.#spawn("sh", "-c", script, process.execPath, main, ...this.#common());
  }

  #common(): readonly string[] {
    return ["--run-dir", this.#inside, "--state-dir", this.#inside];
  }

  #spawn(...command: readonly [string, ...string[]]): ChildProcess {
    const [file, ...args] = this.#host.libvirtd.inside(...command);
    const env = { ...process.env, NODE_COMPILE_CACHE: compileCache };
    const child = spawn(file, args, { stdio: ["ignore", "ignore", "pipe"], env });
    child.stderr?.on("data", (chunk) => {
      this.#log += chunk;
    });
    return child;
  }

  startFeeder(leaseMs: number, guests: readonly FeedGuest[]): ChildProcess {
    return spawn(process.execPath, [feeder, this.outside, String(leaseMs), JSON.stringify(guests)], {
      stdio: "ignore",
    });
  }

  get hasFeed(): boolean {
    return existsSync(deadManPaths(this.outside).feed);
  }

  heartbeat(): DeadManHeartbeat | undefined {
    return readTmpfsFile(deadManPaths(this.outside).heartbeat) as DeadManHeartbeat | undefined;
  }

  async signal(name: "KILL" | "TERM" | "STOP" | "CONT"): Promise<void> {
    const pid = this.heartbeat()?.pid;
    if (pid !== undefined) await this.#host.libvirtd.run("sh", "-c", `kill -${name} ${pid}`).catch(() => {});
  }
}

export function listed(guest: string, more: Partial<FeedGuest> = {}): FeedGuest {
  return { guest, uuid: "", resumeInFlight: false, onIsolated: { kind: "pause" }, ...more };
}
