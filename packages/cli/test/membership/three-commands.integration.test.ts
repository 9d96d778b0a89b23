import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { agentClient } from "@berth/agent/api/client";
import { HostDaemons } from "@berth/sandbox/host-daemons";
import { expect, it, onTestFinished } from "vitest";
import { ownLoopback } from "../../../../test/support/loopback.ts";

const launcher = fileURLToPath(new URL("../../bin/berth.js", import.meta.url));
const waitOptions = { timeout: 40_000, interval: 200 };

/** A host that is configured only through the environment. */
function hostIn(root: string, name: string) {
  const [stateDir, runDir] = [join(root, name), join(root, `run-${name}`)];
  mkdirSync(runDir);
  const env = {
    BERTH_STATE_DIR: stateDir,
    BERTH_RUN_DIR: runDir,
    BERTH_EMBEDDED: "true",
    BERTH_WATCHDOG: "none",
    BERTH_POLICY: join(root, "site.cf"),
    BERTH_HTTP_LISTEN: `${ownLoopback()}:7948`,
  };
  const daemons = new HostDaemons({ command: [process.execPath, launcher], directory: runDir, env });
  onTestFinished(() => daemons.kill());
  const fleet = (...args: string[]) =>
    spawnSync(
      process.execPath,
      [launcher, "fleet", ...args, "--host", name, "--listen", `/ip4/${ownLoopback()}/tcp/7946`],
      { env: { ...process.env, ...env }, encoding: "utf8", timeout: 120_000 },
    );
  return { stateDir, daemons, fleet, client: agentClient({ socketPath: join(runDir, "agent.sock") }) };
}

it("three commands create a fleet of two hosts and a witness, and all three vote even after one loses its store", async () => {
  const root = mkdtempSync(join(tmpdir(), "berth-three-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  writeFileSync(join(root, "site.cf"), "bundle agent main\n{\n}\n");
  const [h1, h2, w] = [hostIn(root, "h1"), hostIn(root, "h2"), hostIn(root, "w")];
  const created = h1.fleet("init", "--tokens", "2", "--join-listen", `/ip4/${ownLoopback()}/tcp/7947`);
  expect(created).toMatchObject({ status: 0 });
  const [first = "", second = ""] = created.stdout.trim().split("\n");
  h1.daemons.start("agent");
  expect(h2.fleet("join", first)).toMatchObject({ status: 0 });
  h2.daemons.start("agent");
  const witness = w.fleet("join", second, "--witness");
  expect(witness).toMatchObject({ status: 0, stderr: expect.stringContaining("as witness, with h1, h2") });
  w.daemons.start("agent");
  const votersSeenBy = async ({ client }: typeof h1) => {
    const { claims } = await client.snapshot();
    return { voters: claims.config.voters.map((voter) => voter.host).sort(), heard: claims.votersHeard };
  };
  for (const host of [h1, h2]) {
    await expect.poll(() => votersSeenBy(host), waitOptions).toEqual({ voters: ["h1", "h2", "w"], heard: 3 });
  }
  const diskOfH2 = async () =>
    (await h1.client.snapshot()).claims.config.voters.find(({ host }) => host === "h2")?.voter;
  const before = await diskOfH2();
  await h2.daemons.kill();
  rmSync(join(h2.stateDir, "store"), { recursive: true });
  h2.daemons.start("agent");
  await expect.poll(async () => (await diskOfH2()) !== before, waitOptions).toBe(true);
  await expect.poll(() => votersSeenBy(h2), waitOptions).toEqual({ voters: ["h1", "h2", "w"], heard: 3 });
  const replay = hostIn(root, "h4").fleet("join", first, "--wait", "5s");
  expect(replay).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/already used by h2|cannot reach the inviting host/),
  });
}, 180_000);
