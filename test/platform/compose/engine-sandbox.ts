import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const script = fileURLToPath(new URL("engine-sandbox.sh", import.meta.url));

/**
 * With `machine`, builds use this machine's network to reach Debian and npm, and containers cannot have their own
 * networks. With `own`, container bridges are in an isolated network namespace without external access.
 */
export type EngineNetwork = "machine" | "own";

/** Namespaces with at most one dockerd. Everything in them is killed by `close` or when this process exits. */
export class EngineSandbox {
  readonly environment: Readonly<Record<string, string>>;
  readonly #directory: string;
  readonly #images: string;
  readonly #init: ChildProcess;
  readonly #gone: Promise<unknown>;
  readonly #pid: number;
  readonly #controlGroup = `berth-compose-${process.pid}`;
  #daemon: ChildProcess | undefined;

  private constructor(init: ChildProcess, gone: Promise<unknown>, pid: number, images: string) {
    this.#init = init;
    this.#gone = gone;
    this.#pid = pid;
    this.#images = images;
    this.#directory = mkdtempSync(join(tmpdir(), "berth-engine-"));
    this.environment = { DOCKER_HOST: `unix://${this.#directory}/sock` };
  }

  static async open(images: string): Promise<EngineSandbox> {
    const unshare = ["-m", "-p", "--fork", "--kill-child", "--propagation", "private", script, images];
    const init = spawn("unshare", unshare, { stdio: ["pipe", "pipe", "pipe"] });
    const gone = new Promise((resolve) => init.once("close", resolve));
    let problem = "";
    init.stderr.on("data", (chunk) => {
      problem += chunk;
    });
    const pid = await new Promise<number>((resolve, reject) => {
      init.once("error", reject);
      init.stdout.once("data", (chunk) => resolve(Number.parseInt(String(chunk), 10)));
      init.once("close", () => reject(new Error(problem.trim())));
    });
    return new EngineSandbox(init, gone, pid, images);
  }

  async start(network: EngineNetwork): Promise<void> {
    const options = {
      "data-root": this.#images,
      "exec-root": join(this.#directory, "exec"),
      pidfile: join(this.#directory, "pid"),
      host: this.environment.DOCKER_HOST,
      // Without overlay2, dockerd would copy every layer in full.
      "storage-driver": "overlay2",
      "cgroup-parent": `/${this.#controlGroup}`,
      bridge: "none",
      iptables: "false",
      ip6tables: "false",
      "ip-forward": "false",
    };
    const command = ["dockerd", ...Object.entries(options).map(([name, value]) => `--${name}=${value}`)];
    const isolated = ["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$0" "$@"'];
    const logFile = join(this.#directory, "log");
    const log = openSync(logFile, "a");
    const [file, ...args] = this.#inside(...(network === "own" ? isolated : []), ...command);
    const daemon = spawn(file, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    daemon.on("error", () => {});
    this.#daemon = daemon;
    const endMs = performance.now() + 60_000;
    while (spawnSync("docker", ["version"], { env: { ...process.env, ...this.environment } }).status !== 0) {
      if (daemon.exitCode !== null || performance.now() > endMs) {
        throw new Error(readFileSync(logFile, "utf8").trim().split("\n").at(-1) ?? "dockerd logged nothing");
      }
      await delay(100);
    }
  }

  /** Stops dockerd and its containers gracefully. Images are kept. */
  async end(): Promise<void> {
    const daemon = this.#daemon;
    this.#daemon = undefined;
    if (daemon === undefined || daemon.exitCode !== null || daemon.signalCode !== null) return;
    const gone = new Promise((resolve) => daemon.once("exit", resolve));
    // Signal dockerd itself, because the child is nsenter, which does not forward signals.
    await this.#run("sh", "-c", `kill -TERM "$(cat ${join(this.#directory, "pid")})"`);
    await Promise.race([gone, delay(60_000, undefined, { ref: false })]);
  }

  async close(): Promise<void> {
    await this.end().catch(() => {});
    // Cgroups outlive the namespaces and must be removed explicitly.
    const groups = `find /sys/fs/cgroup -depth -type d -path '*/${this.#controlGroup}*' -exec rmdir {} \\;`;
    await this.#run("sh", "-c", groups).catch(() => {});
    this.#init.stdin?.end();
    await this.#gone;
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #inside(...command: readonly string[]): readonly [string, ...string[]] {
    return ["nsenter", "-t", String(this.#pid), "-m", "-p", "--", ...command];
  }

  async #run(...command: readonly string[]): Promise<void> {
    const [file, ...args] = this.#inside(...command);
    await promisify(execFile)(file, args);
  }
}
