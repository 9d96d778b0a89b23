import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { createAgentLog } from "@berth/runtime/process/agent-log";
import { expect, it } from "vitest";
import { html } from "../../packages/agent/src/api/page/markup.ts";
import { EventLog } from "../../packages/agent/src/core/events/event-log.ts";
import { startFakeFleet } from "../../packages/cli/test/support/fake-agent.ts";
import { run } from "../../packages/cli/test/support/terminal-double.ts";

const display = "<graphics type='vnc' passwd='hunter2'/>";

function expectHidden(output: string): void {
  expect(output).toContain("***");
  expect(output).not.toContain("hunter2");
}

it("hides a display's password in promises and policy errors", async () => {
  const file = join((await startFakeFleet()).directory, "site.cf");
  const policy = `bundle agent main { guest_environments: "web" environment_type => "kvm",
    environment_host => "any", environment_state => "running", environment_resources => web; }
    body environment_resources web { env_spec => "<domain type='kvm'><name>web</name><memory>65536</memory><os><type>hvm</type></os><devices>${display}</devices></domain>"; }`;
  writeFileSync(file, policy);
  for (const format of ["json", "yaml"]) expectHidden((await run(["promises", file, "-o", format])).stdout);
  writeFileSync(file, policy.replace("env_spec => ", `env_spec "${display}" `));
  expectHidden((await run(["check", file])).stdout);
});

it("hides secrets in the log, the event log and the status page", async () => {
  const path = join((await startFakeFleet()).directory, "events.jsonl");
  const lines: string[] = [];
  const log = createAgentLog({ level: "info", destination: { write: (line) => void lines.push(line) } });
  log.error("ACT_FAILED", display, { error: new Error("cannot reach esx://root:hunter2@vcenter") });
  expectHidden(lines.join(""));
  expect(JSON.parse(lines[0] ?? "")).toMatchObject({ code: "ACT_FAILED" });
  const events = new EventLog({ log, path, bootId: "boot", bootMs: () => 0, wallMs: () => 0 });
  events.write({ level: "warning", code: "ACT_FAILED", text: display });
  await events.close();
  expectHidden(readFileSync(path, "utf8"));
  expectHidden(html`<p>${display}</p>`.text);
});

it("hides secrets in API responses, also in events that an earlier release wrote", async () => {
  const { agent } = await startFakeFleet();
  const client = agentClient({ socketPath: agent.socketPath });
  const event = { id: 9_000, life: 1, at: new Date().toISOString(), level: "warning", code: "ACT_FAILED" } as const;
  agent.emitEvent({ ...event, text: display });
  expectHidden(JSON.stringify(await client.events({ sinceId: 8_999 })));
  for await (const followed of client.follow({ sinceId: 8_999 }, AbortSignal.timeout(20_000))) {
    expectHidden(followed.text);
    break;
  }
});

it("leaves fence arguments and parameters out of a debug bundle, whatever their names", async () => {
  const { directory: folder } = await startFakeFleet();
  const [config, bundle] = [join(folder, "config.yaml"), join(folder, "bundle.tar.gz")];
  const pdu = { agent: "/bin/true", cuts: "power", parameters: { auth: "hunter2" }, hosts: { h1: { plug: "17" } } };
  const settings = { state_dir: folder, disk_fence: "/bin/true -p hunter2", fencing: { devices: { pdu } } };
  writeFileSync(config, JSON.stringify({ ...settings, uris: { kvm: `qemu+unix:///system?socket=${folder}/none` } }));
  expect(await run(["debug", "bundle", bundle, "--config", config])).toMatchObject({ exitCode: 0 });
  const { stdout } = spawnSync("tar", ["-xzOf", bundle], { encoding: "utf8", maxBuffer: 1 << 28 });
  expectHidden(stdout);
  expect(stdout).toContain('"diskFence": "/bin/true ***"');
  expect(stdout).toContain('"plug": "17"');
}, 60_000);
