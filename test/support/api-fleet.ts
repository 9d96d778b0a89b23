import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { agentClient } from "@berth/agent/api/client";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { HostDaemons } from "@berth/sandbox/host-daemons";
import { launcher } from "./launcher.ts";
import { ownLoopback } from "./loopback.ts";
import { until } from "./until.ts";

export const waitMs = 180_000;

/** Real agents with the embedded hypervisor, for tests that talk to their sockets. */
export class ApiFleet {
  readonly directory = mkdtempSync(join(tmpdir(), "berth-api-"));
  readonly #daemons: HostDaemons[] = [];

  stateDir(host: string): string {
    return join(this.directory, host);
  }

  socketPath(host: string): string {
    return join(this.stateDir(host), "run", "agent.sock");
  }

  client(host: string) {
    return agentClient({ socketPath: this.socketPath(host), deadlineMs: waitMs });
  }

  token(host: string): string {
    return readFileSync(policyTokenPath(this.stateDir(host)), "utf8");
  }

  async berth(host: string, ...args: readonly string[]): Promise<string> {
    return (await promisify(execFile)(launcher, [...args, "--config", `${this.stateDir(host)}.yaml`])).stdout;
  }

  /** The founder has the fleet key, and signs for the others. */
  async found(host: string): Promise<void> {
    await this.#enter(host, ["fleet", "init", "--profile", "wan"], true);
  }

  async join(host: string, founder: string, role?: "witness" | "observer"): Promise<void> {
    const token = await this.berth(founder, "token", "create", "--role", role === "observer" ? role : "voter");
    await this.#enter(host, ["fleet", "join", token.trim(), ...(role ? [`--${role}`] : [])], role === undefined);
  }

  async push(host: string, policy: string): Promise<void> {
    const path = join(mkdtempSync(join(this.directory, "policy-")), "site.cf");
    writeFileSync(path, policy);
    await this.berth(host, "policy", "push", path, "--yes", "--force", "--wait");
  }

  async stop(): Promise<void> {
    await Promise.all(this.#daemons.map((each) => each.kill()));
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10 });
  }

  async #enter(host: string, command: readonly string[], runsGuests: boolean): Promise<void> {
    const [directory, configFile] = [this.stateDir(host), `${this.stateDir(host)}.yaml`];
    mkdirSync(directory);
    const paths = { state_dir: directory, run_dir: join(directory, "run"), policy: join(this.directory, "none.cf") };
    const settings = { embedded: true, mdns: false, http_listen: "", shutdown_timeout: 2, sign_for_members: true };
    writeFileSync(configFile, JSON.stringify({ ...paths, ...settings, classes: [host] }));
    await this.berth(host, ...command, "--host", host, "--listen", `/ip4/${ownLoopback()}/tcp/7946`);
    const daemons = new HostDaemons({
      command: ["setpriv", "--pdeathsig", "KILL", "--", launcher],
      directory,
      configFile,
    });
    this.#daemons.push(daemons);
    if (runsGuests) daemons.start("dead-man");
    daemons.start("agent");
    const responds = () =>
      this.client(host)
        .status()
        .catch(() => undefined);
    await until(`the agent of ${host} responds`, responds, waitMs, 100);
  }
}
