import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { type PrivateLibvirtd, startLibvirtd } from "../../../../test/support/libvirtd.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { tinyGuestXml } from "../../../../test/support/tiny-guest.ts";
import { run } from "../support/terminal-double.ts";

vi.setConfig({ testTimeout: 60_000 });

const directory = suiteDirectory();
let host: PrivateLibvirtd;
let hostArgs: string[];

const network = `<network><name>shop</name><bridge name='shopbr'/>
  <ip address='10.81.0.1' netmask='255.255.255.0'/></network>`;
const display = "<graphics type='vnc' port='-1' autoport='yes' passwd='secret'/>";
const nic = "<interface type='network'><source network='shop'/><model type='virtio'/></interface>";

async function virsh(xml: string, ...command: string[]): Promise<void> {
  writeFileSync(host.outsidePath("/run/by-hand.xml"), xml);
  await host.virsh(...command, "/run/by-hand.xml");
}

beforeAll(async () => {
  host = await startLibvirtd();
  hostArgs = ["--uri", `kvm=${host.qemuUri()}`, "--state-dir", join(directory, "state")];
  await virsh(network, "net-define");
  await host.virsh("net-start", "shop");
  await host.virsh("net-autostart", "shop");
  for (const name of ["web 1", "web.1", "spare"]) {
    const title = `<title>costs $(5) a \\month, "all in"</title>`;
    await virsh(tinyGuestXml({ name, devices: name === "spare" ? nic : `${nic}${display}`, extra: title }), "define");
    if (name !== "spare") await host.virsh("start", name);
  }
  await host.virsh("suspend", "web.1");
}, 180_000);

afterAll(() => host?.stop());

it("generates policy that converges without changing or disturbing the guests", async () => {
  const before = await host.virsh("list", "--all");
  const written = await run(["import", "--all", ...hostArgs]);
  expect(written).toMatchObject({ exitCode: 0 });
  const notes = written.stderr.trim().split("\n");
  expect(notes).toEqual([
    "The policy contains passwords of web 1, web.1: make it readable by root only.",
    expect.stringContaining("They do not fail over"),
    "Skipped because they are off: spare. Berth will not manage them.",
  ]);
  const file = join(directory, "guests.cf");
  writeFileSync(file, written.stdout);
  const classes = ["-D", written.stdout.match(/environment_host +=> "(\w+)"/)?.[1] ?? ""];
  expect(await run(["check", file])).toMatchObject({ exitCode: 0 });
  expect(await run(["plan", file, ...classes, ...hostArgs, "--detailed-exitcode"])).toMatchObject({
    exitCode: 0,
    stdout: "",
  });
  const pass = await run(["converge", file, ...classes, ...hostArgs, "-o", "json"]);
  expect(JSON.parse(pass.stdout).items.map(({ name, outcome }: Record<string, string>) => [name, outcome])).toEqual([
    ["shop", "kept"],
    ["web 1", "kept"],
    ["web.1", "kept"],
  ]);
  expect(await host.virsh("list", "--all")).toBe(before);
});

it("promises a guest that is off as down if it is named explicitly", async () => {
  const { stdout, exitCode } = await run(["import", "spare", "--host", "rack_a", ...hostArgs]);
  expect(exitCode).toBe(0);
  expect(stdout).toMatch(/"spare"\n.*"kvm",\n.*"rack_a",\n.*"down",\n/);
  const { items } = JSON.parse((await run(["import", "spare", "-o", "json", ...hostArgs])).stdout);
  expect(items.map(({ name, state }: Record<string, string>) => `${name} ${state}`)).toEqual([
    "shop create",
    "spare down",
  ]);
});

it("lists the guests if none is named, and exits with 4 for an unknown name", async () => {
  expect(await run(["import", ...hostArgs])).toMatchObject({
    exitCode: 64,
    stdout: "",
    stderr: expect.stringMatching(/no guest was specified[\s\S]*spare[\s\S]*--all/),
  });
  expect(await run(["import", "web2", ...hostArgs])).toMatchObject({ exitCode: 4, stdout: "" });
});

it("writes a named bundle that an earlier import can include, although both use one network", async () => {
  const first = await run(["import", "web 1", "--host", "any", ...hostArgs]);
  const second = await run(["import", "spare", "--host", "any", "--bundle", "later", ...hostArgs]);
  expect(second.stderr).toContain('"later" to its `bundlesequence`');
  const file = join(directory, "site.cf");
  writeFileSync(join(directory, "later.cf"), second.stdout);
  writeFileSync(
    file,
    `${first.stdout}body common control { bundlesequence => { "later" }; inputs => { "later.cf" }; }`,
  );
  const promises = await run(["promises", file]);
  expect(promises, promises.stderr).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("spare") });
  expect(promises.stdout).toContain("web 1");
  expect(await run(["import", "spare", "--bundle", "a b", ...hostArgs])).toMatchObject({ exitCode: 64 });
});
