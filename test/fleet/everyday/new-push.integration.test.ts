/** Tests `berth new --push` against real agents with the embedded hypervisor. The tests depend on their order. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { copyFileSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { launcher } from "../../support/launcher.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const root = suiteDirectory();
const run = (line: string) =>
  spawnSync(process.execPath, [launcher, ...line.split(" ")], { cwd: root, encoding: "utf8" });
const on = (host: string, line: string) => run(`${line} --config ${root}/fleet/${host}/config.yaml`);
const create = (host: string, name: string) =>
  on(host, `new ${name} --image base.raw --ssh-key key.pub --memory 128M --push`);
const succeeded = ({ status, stderr }: ReturnType<typeof run>) => expect(status, stderr).toBe(0);
const site = 'bundle agent main { guest_environments: "old" environment_host => "any", environment_state => "down"; }';

beforeAll(() => {
  writeFileSync(join(root, "base.raw"), Buffer.alloc(512));
  writeFileSync(join(root, "key.pub"), `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"C".repeat(43)}\n`);
  mkdirSync(join(root, "site"));
  writeFileSync(join(root, "site/promises.cf"), site);
  writeFileSync(join(root, "site/script"), "#!/bin/sh\n", { mode: 0o755 });
  succeeded(run("sim up -n 2 --guests 1 --profile lan --detach --dir fleet"));
  const [key = ""] = globSync("fleet/h1/**/fleet.key", { cwd: root });
  copyFileSync(join(root, key), join(root, key.replace("h1", "h2")));
});

afterAll(() => {
  run("sim down --dir fleet");
});

it("extends the host's local policy if none was ever pushed", async () => {
  const created = create("h1", "first");
  succeeded(created);
  expect(created.stderr).not.toContain("warning");
  await expect
    .poll(() => on("h1", "get guests first").stdout, { timeout: 120_000, interval: 500 })
    .toContain("running");
  succeeded(on("h2", "policy pull own"));
  const own = readFileSync(join(root, "fleet/h1/policy.cf"), "utf8");
  expect(readFileSync(join(root, "own/policy.cf"), "utf8").startsWith(own)).toBe(true);
});

it("names the line of a promise that stands for several guests, and pushes nothing", () => {
  const log = on("h1", "policy log").stdout;
  for (const line of ["set web1 --cpus 2", "delete web1"])
    expect(on("h1", line)).toMatchObject({
      status: 6,
      stderr: expect.stringMatching(/policy.cf:13: .* comes from a variable/),
    });
  expect(on("h1", "policy log").stdout).toBe(log);
});

it("refuses files that lack the new guest", () => {
  expect(on("h2", "policy push site")).toMatchObject({
    status: 6,
    stderr: expect.stringContaining("undo guest first"),
  });
});

it("preserves the existing policy, its other files and both new guests when two hosts each add a guest", () => {
  succeeded(on("h1", "policy push site --force --wait"));
  succeeded(create("h2", "one"));
  succeeded(create("h1", "two"));
  succeeded(on("h2", "policy pull pulled"));
  expect(run("promises pulled/promises.cf").stdout).toMatch(/old[\s\S]*one[\s\S]*two/);
  expect(readFileSync(join(root, "pulled/promises.cf"), "utf8")).toContain('"default:main"');
  expect(statSync(join(root, "pulled/script")).mode & 0o100).not.toBe(0);
  expect(on("h1", "policy push pulled").stderr).toContain("already policy 4");
});

it("refuses a guest name that another host added, and a pull into an existing directory", () => {
  expect(create("h1", "one")).toMatchObject({ status: 6, stderr: expect.stringContaining("already promised") });
  expect(on("h1", "policy pull site")).toMatchObject({ status: 6 });
});

it("serves the status page at the address that the simulation prints", async () => {
  const [address = ""] = /http:\S+/.exec(run("sim status --dir fleet").stdout) ?? [];
  await expect
    .poll(async () => (await fetch(`${address}?guest=one`)).text(), { timeout: 60_000 })
    .toMatch(/Memory(<[^>]+>)+128MiB.*Checks/s);
});

it("pushes a policy above 500 kB, but none above 4 MB", () => {
  const push = (host: string, bytes: number) => {
    writeFileSync(join(root, "site/data"), randomBytes(bytes).toString("base64"));
    return on(host, "policy push site --force --wait");
  };
  expect(push("h1", 3_100_000)).toMatchObject({ status: 1, stderr: expect.stringContaining("at most 4000 kB") });
  succeeded(push("h1", 600_000));
  expect(globSync("fleet/h2/**/data", { cwd: root })).toHaveLength(1);
});
