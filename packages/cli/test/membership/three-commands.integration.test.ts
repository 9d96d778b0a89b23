import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { agentClient } from "@berth/agent/api/client";
import { expect, it, onTestFinished } from "vitest";
import { ownLoopback } from "../../../../test/support/loopback.ts";

const launcher = fileURLToPath(new URL("../../bin/berth.js", import.meta.url));
const waitOptions = { timeout: 40_000, interval: 200 };

class FleetFixture {
  readonly root = mkdtempSync(join(tmpdir(), "berth-three-"));
  readonly #agents = new Map<string, ChildProcess>();

  constructor() {
    writeFileSync(join(this.root, "site.cf"), "bundle agent main\n{\n}\n");
  }

  async berth(host: string, ...argv: string[]): Promise<{ exitCode: number | null; stdout: string; stderr: string }> {
    const child = this.#spawn(host, argv);
    const texts = { stdout: "", stderr: "" };
    for (const name of ["stdout", "stderr"] as const) {
      child[name]?.on("data", (bytes: Buffer) => {
        texts[name] += bytes.toString();
      });
    }
    const exitCode = await new Promise<number | null>((resolve) => child.once("close", resolve));
    return { exitCode, ...texts };
  }

  startAgent(host: string): void {
    const child = this.#spawn(host, ["agent"]);
    child.stderr?.resume();
    this.#agents.set(host, child);
  }

  client(host: string) {
    return agentClient({ socketPath: join(this.root, `run-${host}`, "agent.sock") });
  }

  /** Kills a host's agent with SIGKILL, to simulate a power cut. */
  async kill(host: string): Promise<void> {
    const child = this.#agents.get(host);
    if (child?.exitCode !== null || child.signalCode !== null) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    await ended;
  }

  async end(): Promise<void> {
    for (const host of this.#agents.keys()) await this.kill(host);
    rmSync(this.root, { recursive: true, force: true });
  }

  #spawn(host: string, argv: readonly string[]): ChildProcess {
    const runDir = join(this.root, `run-${host}`);
    mkdirSync(runDir, { recursive: true });
    return spawn(process.execPath, [launcher, ...argv], {
      env: {
        ...process.env,
        BERTH_STATE_DIR: join(this.root, host),
        BERTH_RUN_DIR: runDir,
        BERTH_EMBEDDED: "true",
        BERTH_POLICY: join(this.root, "site.cf"),
        BERTH_HTTP_LISTEN: `${ownLoopback()}:7948`,
      },
      stdio: ["ignore", "pipe", "pipe"],
    });
  }
}

it("three commands create a fleet of two hosts and a witness, and all three vote even after one loses its store", async () => {
  const fixture = new FleetFixture();
  onTestFinished(() => fixture.end());
  const listen = () => ["--listen", `/ip4/${ownLoopback()}/tcp/7946`];
  const joinListen = ["--join-listen", `/ip4/${ownLoopback()}/tcp/7947`];
  const created = await fixture.berth(
    "h1",
    "fleet",
    "init",
    "--host",
    "h1",
    "--tokens",
    "2",
    ...listen(),
    ...joinListen,
  );
  expect(created).toMatchObject({ exitCode: 0 });
  const [first = "", second = ""] = created.stdout.trim().split("\n");
  fixture.startAgent("h1");
  expect(await fixture.berth("h2", "fleet", "join", first, "--host", "h2", ...listen())).toMatchObject({
    exitCode: 0,
  });
  fixture.startAgent("h2");
  const witness = await fixture.berth("w", "fleet", "join", second, "--witness", "--host", "w", ...listen());
  expect(witness).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("as witness, with h1, h2") });
  fixture.startAgent("w");
  const votersSeenBy = async (host: string) => {
    const { claims } = await fixture.client(host).snapshot();
    return { voters: claims.config.voters.map((voter) => voter.host).sort(), heard: claims.votersHeard };
  };
  for (const host of ["h1", "h2"]) {
    await expect.poll(() => votersSeenBy(host), waitOptions).toEqual({ voters: ["h1", "h2", "w"], heard: 3 });
  }
  const diskOfH2 = async () =>
    (await fixture.client("h1").snapshot()).claims.config.voters.find(({ host }) => host === "h2")?.voter;
  const before = await diskOfH2();
  await fixture.kill("h2");
  rmSync(join(fixture.root, "h2", "store"), { recursive: true });
  fixture.startAgent("h2");
  await expect.poll(async () => (await diskOfH2()) !== before, waitOptions).toBe(true);
  await expect.poll(() => votersSeenBy("h2"), waitOptions).toEqual({ voters: ["h1", "h2", "w"], heard: 3 });
  const replay = await fixture.berth("h4", "fleet", "join", first, "--host", "h4", "--wait", "5s", ...listen());
  expect(replay).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/already used by h2|cannot reach the inviting host/),
  });
}, 180_000);
