import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { type Run, run } from "../support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
beforeEach(async () => {
  ({ directory, agent } = await startFakeFleet());
});

function berth(line: string): Promise<Run> {
  return run([...line.split(" "), "--socket", agent.socketPath]);
}

describe("without an agent", () => {
  it("every command that needs one exits with 3 and prints a remedy", async () => {
    const socket = join(directory, "nobody.sock");
    for (const line of [
      "status",
      "status -w",
      "get guests",
      "peers",
      "events",
      "events -F",
      "explain web1",
      "drain",
      "reload",
    ]) {
      const { exitCode, stdout, stderr } = await run([...line.split(" "), "--socket", socket]);
      expect({ line, exitCode, stdout }).toEqual({ line, exitCode: 3, stdout: "" });
      expect(stderr).toContain(`no agent answers at ${socket}: the socket does not exist (AGENT_UNREACHABLE)`);
      expect(stderr).toContain("systemctl start berth-agent");
    }
  });

  it("a stale socket file also gives exit code 3", async () => {
    await agent.close();
    const { exitCode, stderr } = await berth("status");
    expect({ exitCode, stderr: stderr.includes("no agent answers") }).toEqual({ exitCode: 3, stderr: true });
  });

  it("a standalone host lists only itself, and fleet commands explain that they need a fleet", async () => {
    const config = join(directory, "config.yaml");
    writeFileSync(
      config,
      `state_dir: ${directory}\nrun_dir: ${directory}/none\nembedded: true\npolicy: ${directory}/none.cf\n`,
    );
    expect(await run(["get", "guests", "--config", config])).toEqual({
      exitCode: 0,
      stdout: "",
      stderr: "No guests here.\n",
    });
    const { exitCode, stderr } = await run(["get", "hosts", "--config", config]);
    expect(exitCode).toBe(1);
    expect(stderr).toContain("this host is not in a fleet");
    const status = await run(["status", "--config", config]);
    expect(status.exitCode).toBe(3);
    expect(status.stderr).toContain("and it is not in a fleet\n  `berth fleet init` creates a fleet");
    writeFileSync(join(directory, "fleet.json"), "{}");
    expect((await run(["get", "guests", "--config", config])).exitCode).toBe(3);
    expect((await run(["get", "guests", "--local", "--config", config])).exitCode).toBe(0);
  });

  it("the socket path is read from the configuration", async () => {
    const config = join(directory, "config.yaml");
    writeFileSync(config, `socket: ${agent.socketPath}\n`);
    const { exitCode, stdout } = await run(["get", "hosts", "-o", "name", "--config", config]);
    expect({ exitCode, stdout }).toEqual({ exitCode: 0, stdout: "host/h1\nhost/h2\nhost/h3\nhost/w\n" });
  });
});
