/** Each host runs real agent and dead-man processes, with the embedded hypervisor and a short retention period. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { profiles } from "@berth/claims";
import { embeddedOptionsPath, StateStore } from "@berth/drivers/embedded/index";
import { HostDaemons, type Role } from "@berth/sandbox/host-daemons";
import { textRequest } from "../../packages/agent/src/api/socket-request.ts";
import { launcher } from "../../packages/cli/src/launcher.ts";
import { appendAudit } from "../../packages/fleet/src/membership/audit-trail.ts";
import { makeFleet } from "../../packages/fleet/src/membership/make-fleet.ts";
import { readFollowed } from "../../packages/host-policy/src/rollout/followed-policy.ts";
import { packPolicy } from "../../packages/host-policy/src/rollout/policy-bundle.ts";
import { pushPolicy } from "../../packages/host-policy/src/rollout/policy-push.ts";
import { ownLoopback } from "../support/loopback.ts";

const probe = new URL("./soak-probe.ts", import.meta.url).href;
const retentionSeconds = 2;

export class SoakHost {
  readonly name: string;
  readonly stateDir: string;
  readonly hypervisor: StateStore;
  /** A daemon that exits is not restarted, because that would hide a leak. */
  readonly daemons: HostDaemons;
  readonly #directory: string;

  constructor(parent: string, name: string) {
    this.name = name;
    this.#directory = join(parent, name);
    this.stateDir = join(this.#directory, "state");
    mkdirSync(this.stateDir, { recursive: true, mode: 0o700 });
    mkdirSync(join(this.#directory, "run"), { mode: 0o700 });
    this.hypervisor = new StateStore(join(this.stateDir, "embedded.json"));
    writeFileSync(embeddedOptionsPath(this.hypervisor.path), JSON.stringify({ startMs: 0 }));
    this.daemons = new HostDaemons({
      command: [launcher],
      directory: this.#directory,
      configFile: join(this.#directory, "config.yaml"),
      env: {
        BERTH_WATCHDOG: "none",
        BERTH_TEST_RETENTION: String(retentionSeconds),
        NODE_OPTIONS: `--expose-gc --import=${probe}`,
      },
      ipc: true,
    });
  }

  start(policy: string): void {
    const config = join(this.#directory, "config.yaml");
    const paths = { state_dir: this.stateDir, run_dir: join(this.#directory, "run"), policy };
    writeFileSync(config, JSON.stringify({ ...paths, embedded: true, http_listen: "", mdns: false, pass_period: 5 }));
    this.daemons.start("dead-man");
    this.daemons.start("agent");
  }

  get policyNumber(): number {
    return readFollowed(this.stateDir)?.number ?? 0;
  }

  async heapBytes(role: Role, { withCode = true } = {}): Promise<number> {
    const child = this.daemons.running(role);
    if (child === undefined) throw new Error(`the ${role} of ${this.name} has exited`);
    child.send("heap");
    const [heap] = await once(child, "message", { signal: AbortSignal.timeout(60_000) });
    const { all, code } = heap as { all: number; code: number };
    return withCode ? all : all - code;
  }

  snapshotText(): Promise<string> {
    return textRequest({ socketPath: join(this.#directory, "run", "agent.sock"), deadlineMs: 60_000 }, "/v1/snapshot");
  }

  async registers(): Promise<number> {
    return JSON.parse(await this.snapshotText()).claims.voter.registers;
  }

  stateFiles(): ReadonlyMap<string, number> {
    const files = new Map<string, number>();
    const walk = (directory: string): void => {
      for (const name of namesIn(join(this.stateDir, directory))) {
        const path = join(directory, name);
        const found = statSync(join(this.stateDir, path), { throwIfNoEntry: false });
        if (found?.isDirectory() === true) walk(path);
        else if (found !== undefined) files.set(path, found.size);
      }
    };
    walk("");
    return files;
  }
}

export class SoakFleet {
  /** On tmpfs, because the soak test measures sizes and syncs would take most of its time. */
  readonly #directory = mkdtempSync("/dev/shm/berth-soak-");
  readonly #policyFile = join(this.#directory, "promises.cf");
  /** The host that has the fleet key. */
  readonly first = new SoakHost(this.#directory, "h1");
  readonly hosts = [this.first, ...["h2", "h3"].map((name) => new SoakHost(this.#directory, name))];

  async start(policy: string): Promise<void> {
    const own = join(this.#directory, "own.cf");
    writeFileSync(own, policy);
    const members = this.hosts.map(({ name, stateDir }) => ({
      host: name,
      stateDir,
      listen: [`/ip4/${ownLoopback()}/tcp/7946`],
    }));
    // Use a long lease, because the soak test itself keeps the machine busy.
    await makeFleet(members, { profile: profiles.standard });
    for (const host of this.hosts) host.start(own);
  }

  /** Does what `berth policy push` does after its preview, and returns the policy's number. */
  async push(policy: string): Promise<number> {
    const { stateDir } = this.first;
    writeFileSync(this.#policyFile, policy);
    const pusher = { by: "soak", nowMs: Date.now() };
    const { at, number, digest } = await pushPolicy(stateDir, pusher, () => packPolicy(this.#policyFile, []));
    appendAudit(stateDir, {
      at,
      operator: "soak",
      act: `policy push ${number}`,
      reason: `digest ${digest.slice(0, 16)}`,
    });
    this.first.daemons.signal("agent", "SIGHUP");
    return number;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.daemons.kill()));
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Tolerates a missing directory, because the agent may remove one at any time. */
function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
