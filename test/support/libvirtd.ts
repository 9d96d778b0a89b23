/**
 * Real libvirtd daemons that are private to one test.
 *
 * Each daemon runs in its own mount, net, uts, ipc and pid namespaces with its own `/etc/libvirt`, `/run` and
 * `/var/lib/libvirt`, so that many can run side by side without touching the machine's libvirt. The namespace's init
 * process waits on a pipe held by the test process. When the test process exits, even by SIGKILL, the pipe closes and
 * the kernel kills the whole namespace, including libvirtd, guests and dnsmasq. The socket is reached through
 * `/proc/PID/root`.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { access, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type ContainerCgroups, makeContainerCgroups } from "./container-cgroups.ts";

const run = promisify(execFile);
const script = fileURLToPath(new URL("./private-host.sh", import.meta.url));

/** libvirt's cache of QEMU capabilities. Sharing it between tests saves a second at each start. */
const sharedCache = join(tmpdir(), "berth-libvirt-capabilities");

export interface CommandOutput {
  readonly stdout: string;
  readonly stderr: string;
}

export interface PrivateLibvirtdInit {
  /** Hostname of the private host. @default "berth-test" */
  readonly hostname?: string;
  /** Additional lines for `libvirtd.conf`, such as `max_client_requests = 5`. @default none */
  readonly daemonSettings?: readonly string[];
  /** Overrides of libvirt's stock `qemu.conf`, such as `remember_owner = 0`. @default none */
  readonly qemuSettings?: readonly string[];
  /** @default a random UUID */
  readonly hostUuid?: string;
  /**
   * Directory that serves as the host's persistent disk: it holds `/etc/libvirt`, `/var/lib/libvirt`, `/etc/berth` and
   * `/var/lib/berth`. Such a host has its own boot id.
   * @default none: nothing outlives the host
   */
  readonly keep?: string;
}

export interface PrivateLibvirtd {
  /** Pid of the namespace's init process in the outer pid namespace. */
  readonly pid: number;
  readonly hostname: string;
  readonly hostUuid: string;
  /** The daemon's read-write socket, usable from anywhere on the machine. */
  readonly socketPath: string;
  readonly readOnlySocketPath: string;
  /** `qemu:///system` through this socket, for Berth and for `virsh -c`. Not available on a test-driver host. */
  qemuUri(): string;
  /** `test:///default` through this socket; all clients share its state while one connection is open. */
  testUri(): string;
  uri(base: string): string;
  /** Translates a path in the private host, such as `/var/lib/libvirt/images/a.img`, to a path usable from outside. */
  outsidePath(insidePath: string): string;
  /** Runs a command inside the private host. Rejects when its exit code is not 0. */
  run(command: string, ...args: readonly string[]): Promise<CommandOutput>;
  /** Runs `virsh -c URI args` inside the private host and returns its trimmed standard output. */
  virsh(...args: readonly string[]): Promise<string>;
  inside(command: string, ...args: readonly string[]): readonly [string, ...string[]];
  /** Sends `signal` to libvirtd only; guests keep running. @default "SIGTERM" */
  stopDaemon(signal?: "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT"): Promise<void>;
  startDaemon(): Promise<void>;
  /** Returns libvirtd's log, which has messages of level warning and above. */
  log(): Promise<string>;
  /** Kills everything that runs in the private host and waits until it is gone. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** Starts a private libvirtd with the QEMU, network and storage drivers. Needs root. */
export function startLibvirtd(init: PrivateLibvirtdInit = {}): Promise<PrivateLibvirtd> {
  return startHost(init, "qemu:///system", {});
}

/** Runs in its own cgroups, so that guest CPU and memory can be limited. Needs root and cgroup v1. */
export function startLimitingLibvirtd(init: PrivateLibvirtdInit = {}): Promise<PrivateLibvirtd> {
  return startInCgroups(init, "qemu:///system");
}

/** Starts a private libvirtd that has only libvirt's built-in test driver: lighter and faster. Needs root. */
export function startTestDriverLibvirtd(init: PrivateLibvirtdInit = {}): Promise<PrivateLibvirtd> {
  return startHost(init, "test:///default", { LIBVIRT_DRIVER_DIR: "/run/no-drivers" });
}

/** Starts a private libvirtd that serves `lxc:///system` in its own cgroups. Needs root and cgroup v1. */
export function startContainerLibvirtd(init: PrivateLibvirtdInit = {}): Promise<PrivateLibvirtd> {
  return startInCgroups(init, "lxc:///system");
}

async function startInCgroups(init: PrivateLibvirtdInit, baseUri: string): Promise<PrivateLibvirtd> {
  const cgroups = makeContainerCgroups();
  const host = await startHost(init, baseUri, {}, cgroups).catch(async (cause) => {
    await cgroups.remove();
    throw cause;
  });
  const stop = async () => {
    await Promise.all([host.stop(), cgroups.remove()]);
  };
  return { ...host, stop, [Symbol.asyncDispose]: stop };
}

/** Shell script that joins the cgroups listed before the first `--` and then execs the command after it. */
const enterGroups = 'while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs"; shift; done; shift; exec "$@"';

async function startHost(
  init: PrivateLibvirtdInit,
  baseUri: string,
  daemonEnvironment: Readonly<Record<string, string>>,
  cgroups?: ContainerCgroups,
): Promise<PrivateLibvirtd> {
  if (process.getuid?.() !== 0) throw new Error("a private libvirtd needs namespaces: run the system tests as root");
  const hostname = init.hostname ?? "berth-test";
  const hostUuid = init.hostUuid ?? randomUUID();
  const settings = (init.daemonSettings ?? []).join("\n");
  const unshare = ["-m", "-n", "-u", "-i", "-p", "--fork", "--kill-child", "--propagation", "private"];
  const host = [script, hostname, hostUuid, sharedCache, settings, init.keep ?? ""];
  const inGroups = cgroups === undefined ? [] : ["-c", enterGroups, "sh", ...cgroups.folders, "--", "unshare", "-C"];
  const child = spawn(cgroups === undefined ? "unshare" : "sh", [...inGroups, ...unshare, ...host], {
    stdio: ["pipe", "pipe", "pipe"],
    env: {
      ...process.env,
      BERTH_CONTROLLERS: cgroups?.controllers.join(" ") ?? "",
      BERTH_QEMU_SETTINGS: (init.qemuSettings ?? []).join("\n"),
    },
  });
  const pid = await readyPid(child);
  const ownCgroups = cgroups !== undefined;
  const started = createHost({ child, pid, hostname, hostUuid, baseUri, daemonEnvironment, ownCgroups });
  try {
    await started.startDaemon();
  } catch (cause) {
    await started.stop();
    throw cause;
  }
  return started;
}

function readyPid(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    let problem = "";
    child.stderr?.on("data", (chunk) => {
      problem += chunk;
    });
    child.stdout?.once("data", (chunk) => resolve(Number.parseInt(String(chunk), 10)));
    child.once("error", reject);
    child.once("exit", (code) => reject(new Error(`the private host ended with status ${code}: ${problem}`)));
  });
}

interface HostContext {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly hostname: string;
  readonly hostUuid: string;
  readonly baseUri: string;
  readonly daemonEnvironment: Readonly<Record<string, string>>;
  readonly ownCgroups: boolean;
}

function createHost(context: HostContext): PrivateLibvirtd {
  const { child, pid, baseUri } = context;
  const outsidePath = (insidePath: string) => `/proc/${pid}/root${insidePath}`;
  const socketPath = outsidePath("/run/libvirt/libvirt-sock");
  const gone = new Promise<void>((resolve) => {
    child.once("exit", () => resolve());
  });
  const inside = (command: string, ...args: readonly string[]): readonly [string, ...string[]] => {
    const cgroups = context.ownCgroups ? ["-C"] : [];
    return ["nsenter", "-t", String(pid), "-m", "-u", "-i", "-n", "-p", ...cgroups, "--", command, ...args];
  };
  const runInside = (command: string, ...args: readonly string[]) => {
    const [file, ...rest] = inside(command, ...args);
    return run(file, rest, { env: { ...process.env, ...context.daemonEnvironment }, maxBuffer: 64 << 20 });
  };
  const uri = (base: string) => {
    const [scheme, rest] = base.split("://", 2);
    return `${scheme}+unix://${rest}?socket=${socketPath}`;
  };
  const virsh = async (...args: readonly string[]) => {
    return (await runInside("virsh", "-q", "-c", insideUri(baseUri), ...args)).stdout.trim();
  };
  const daemonPid = async () =>
    (await readFile(outsidePath("/run/libvirtd.pid"), "utf8").catch(() => "")).trim() || undefined;
  const stop = async () => {
    // Kill pid 1 rather than the child: the child waits for pid 1, so its exit shows that the kernel has killed the
    // whole namespace. Pid 1 may be gone already while the child's exit event is still pending.
    if (child.exitCode === null && child.signalCode === null) killIfRunning(pid);
    await gone;
  };
  return {
    pid,
    hostname: context.hostname,
    hostUuid: context.hostUuid,
    socketPath,
    readOnlySocketPath: outsidePath("/run/libvirt/libvirt-sock-ro"),
    uri,
    qemuUri: () => uri("qemu:///system"),
    testUri: () => uri("test:///default"),
    outsidePath,
    run: runInside,
    virsh,
    inside,
    async stopDaemon(signal = "SIGTERM") {
      const daemon = await daemonPid();
      if (daemon === undefined) return;
      await runInside("sh", "-c", `kill -${signal.slice("SIG".length)} ${daemon}`);
      if (signal === "SIGSTOP" || signal === "SIGCONT") return;
      while (await access(outsidePath(`/proc/${daemon}`)).then(yes, no)) await delay(5);
    },
    async startDaemon() {
      await runInside("libvirtd", "-d", "-p", "/run/libvirtd.pid");
      // The socket accepts connections before the drivers are ready, so wait for the first successful call.
      await virsh("version").catch(async (cause) => {
        const log = await readFile(outsidePath("/var/log/libvirt/libvirtd.log"), "utf8").catch(() => "no log");
        throw new Error(`the private libvirtd does not answer: ${log}`, { cause });
      });
    },
    log: () => readFile(outsidePath("/var/log/libvirt/libvirtd.log"), "utf8"),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

function killIfRunning(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

const yes = () => true;
const no = () => false;

/** Inside the host, a plain `test:///` would use the client's in-process driver instead of the daemon. */
function insideUri(baseUri: string): string {
  return baseUri.startsWith("test:") ? baseUri.replace("test:", "test+unix:") : baseUri;
}
