/**
 * A container with systemd and libvirt but without Berth. It boots from this machine's root file system or another,
 * with all writes kept in memory. Booting takes seconds, whereas an emulated machine (`test/platform/vm`) takes
 * minutes. The kernel, clock and AppArmor are shared with this machine.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const script = fileURLToPath(new URL("./systemd-host.sh", import.meta.url));
const environment = { PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", HOME: "/root" };

/** The exit status of a command and its merged stdout and stderr. */
export interface Said {
  readonly status: number | null;
  readonly output: string;
}

export function systemdHostProblem(): string | undefined {
  if (process.getuid?.() !== 0) return "needs root";
  const tried = spawnSync("unshare", ["--mount", "--pid", "--cgroup", "--fork", "sh", "-c", probeScript], {
    encoding: "utf8",
  });
  return tried.status === 0 ? undefined : `cannot create a systemd host on this machine: ${tried.stderr.trim()}`;
}

/** Probes what an unprivileged container refuses: the overlay and cgroup2 mounts, and creating a cgroup. */
const probeScript = `set -e
mount --make-rprivate /; mount -t tmpfs tmpfs /mnt; mkdir /mnt/a /mnt/b /mnt/c
mount -t overlay -o lowerdir=/,upperdir=/mnt/a,workdir=/mnt/b overlay /mnt/c
mount -t cgroup2 cgroup2 /mnt/a
mkdir /mnt/a/berth-try-$$; rmdir /mnt/a/berth-try-$$`;

export class SystemdHost {
  /** A directory of this machine that is mounted at `/share` in the host. */
  readonly share: string;
  readonly #directory = mkdtempSync(join(tmpdir(), "berth-host-"));
  readonly #name = `berth-${process.pid}-${Math.random().toString(36).slice(2, 8)}`;
  /** Holds the mount namespace with the host's disk, so that it survives a power cut. Exits when its stdin closes. */
  #disk: ChildProcess | undefined;
  #process: ChildProcess | undefined;
  #pid = 0;
  readonly #root: string;

  private constructor(share: string | undefined, root: string) {
    this.#root = root;
    this.share = share ?? join(this.#directory, "share");
    mkdirSync(this.share, { recursive: true });
    mkdirSync(join(this.#directory, "root"));
  }

  /**
   * Boots a new host and resolves when systemd has finished starting up.
   *
   * @param share a directory to share between several hosts
   * @param root the file system to boot from, such as `debian13Root()`
   */
  static async boot(share?: string, root = "/"): Promise<SystemdHost> {
    const host = new SystemdHost(share, root);
    const mount = 'mount -t tmpfs -o size=4G tmpfs "$0" && echo mounted && exec cat';
    const disk = spawn("unshare", ["--mount", "sh", "-c", mount, join(host.#directory, "root")], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    host.#disk = disk;
    await once(disk.stdout, "readable");
    if (disk.stdout.read() === null) throw new Error("the host's disk cannot be mounted");
    await host.powerOn();
    return host;
  }

  async powerOn(): Promise<void> {
    const enter = ["nsenter", "--target", String(this.#disk?.pid), "--mount"];
    const boot = ["unshare", "--mount", script, this.#name, join(this.#directory, "root"), this.share, this.#root];
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...enter, ...boot], { stdio: ["ignore", "ignore", "pipe"] });
    this.#process = child;
    let errors = "";
    child.stderr.on("data", (text) => {
      errors += text;
    });
    for (;;) {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error(`the host does not boot: ${errors}`);
      this.#pid = Number(childrenOf(child.pid ?? 0)[0] ?? 0);
      if (this.#isSystemd() && /running|degraded/.test(this.run("systemctl is-system-running").output)) return;
      await delay(100);
    }
  }

  /** A host that reboots is off too, until the test powers it on. */
  get isOff(): boolean {
    return this.#process === undefined || this.#process.exitCode !== null || this.#process.signalCode !== null;
  }

  /** Pid of the host's systemd in the outer pid namespace. */
  get pid(): number {
    return this.#pid;
  }

  /** Runs a shell command as root in the host. */
  run(line: string, timeoutMs = 300_000): Said {
    const args = ["--target", String(this.#pid), "--all", "sh", "-c", `exec 2>&1\n${line}`];
    const { status, stdout } = spawnSync("nsenter", args, { encoding: "utf8", env: environment, timeout: timeoutMs });
    return { status, output: stdout };
  }

  must(line: string): string {
    const { status, output } = this.run(line);
    if (status !== 0) throw new Error(`${line}: ended with ${status}\n${output}`);
    return output;
  }

  start(line: string, stdio: "ignore" | "pipe" = "ignore"): ChildProcess {
    const args = ["--target", String(this.#pid), "--all", "sh", "-c", line];
    return spawn("nsenter", args, { env: environment, stdio });
  }

  /** Kills all processes of the host immediately. The disk keeps all writes, whether synced or not. */
  async powerCut(): Promise<void> {
    const child = this.#process;
    if (child !== undefined && child.exitCode === null && child.signalCode === null) {
      const gone = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGKILL");
      await gone;
    }
    await removeGroup(this.#name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.powerCut();
    this.#disk?.stdin?.end();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #isSystemd(): boolean {
    try {
      return readFileSync(`/proc/${this.#pid}/comm`, "utf8") === "systemd\n";
    } catch {
      return false;
    }
  }
}

function childrenOf(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").filter(Boolean);
  } catch {
    return [];
  }
}

async function removeGroup(name: string): Promise<void> {
  const unified = "/sys/fs/cgroup/unified";
  const group = join(existsSync(unified) ? unified : "/sys/fs/cgroup", name);
  for (let tries = 0; existsSync(group) && tries < 100; tries += 1) {
    try {
      removeDirectories(group);
    } catch {
      await delay(50);
    }
  }
}

/** The files of a cgroup cannot be deleted. Only its directories are removed, innermost first. */
function removeDirectories(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeDirectories(join(folder, entry.name));
  rmdirSync(folder);
}
