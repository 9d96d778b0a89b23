/** Runs the Ansible role on two private hosts with systemd. The first bootstraps the fleet, and the second joins it. */
import { execFile } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { buildDebianPackage } from "../../support/debian-package.ts";
import { SystemdHost } from "../../support/systemd-host.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

const playbook = fileURLToPath(new URL("../../../deploy/ansible/site.yml", import.meta.url));
const directory = suiteDirectory();
const hosts: SystemdHost[] = [];

beforeAll(async () => {
  for (const number of [1, 2]) {
    const host = await SystemdHost.boot();
    hosts.push(host);
    // man-db would rebuild its index after each installation, which takes minutes on a busy machine.
    host.must(`hostname h${number}; rm -f /var/lib/man-db/auto-update`);
  }
  const [first, second] = hosts;
  await promisify(execFile)("nsenter", [
    ...["--target", String(first?.pid), "--net", "ip", "link", "add", "wire", "type", "veth"],
    ...["peer", "name", "wire", "netns", String(second?.pid)],
  ]);
  for (const [index, host] of hosts.entries())
    host.must(`ip addr add 10.79.1.${index + 1}/24 dev wire && ip link set wire up`);
  // A replacement for ssh. Its last two arguments are the host and the command.
  const fakeSsh = join(directory, "enter");
  writeFileSync(
    fakeSsh,
    `#!/bin/bash\nexport PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root\nexec nsenter --target "\${@: -2:1}" --all sh -c "\${@: -1}"\n`,
  );
  chmodSync(fakeSsh, 0o755);
  const lines = hosts.map(({ pid }, index) => `h${index + 1} ansible_host=${pid}`);
  const settings = [
    `ansible_ssh_executable=${fakeSsh}`,
    "ansible_user=root",
    "ansible_ssh_transfer_method=piped",
    "ansible_python_interpreter=/usr/bin/python3",
  ];
  writeFileSync(join(directory, "hosts"), [...lines, "[all:vars]", ...settings, ""].join("\n"));
  writeFileSync(join(directory, "site.cf"), "bundle agent main { }\n");
}, 600_000);

afterAll(async () => {
  for (const host of hosts) await host[Symbol.asyncDispose]();
}, 60_000);

/** Runs the playbook and returns its recap, which has one line per host. */
async function play(...variables: readonly string[]): Promise<string> {
  const args = ["-i", join(directory, "hosts"), playbook, ...variables.flatMap((variable) => ["-e", variable])];
  const env = { ...process.env, HOME: directory, ANSIBLE_SSH_ARGS: "", ANSIBLE_NOCOLOR: "1" };
  const { stdout } = await promisify(execFile)("ansible-playbook", args, { env, maxBuffer: 16 << 20 }).catch(
    (error: { stdout?: string }) => {
      throw new Error(error.stdout ?? "", { cause: error });
    },
  );
  return stdout.slice(stdout.indexOf("PLAY RECAP"));
}

it("installs two hosts into one fleet, and applies only differences on later runs", async () => {
  const variables = [`berth_package=${buildDebianPackage(directory)}`, `berth_policy=${join(directory, "site.cf")}`];
  const settings = (name: string) => JSON.stringify({ berth_config: { classes: [name] } });
  const agents = () => hosts.map((host) => host.must("systemctl show -P MainPID berth-agent"));

  expect(await play(...variables, settings("rack_a"))).toMatch(/^h1 .*failed=0.*\nh2 .*failed=0/m);
  for (const host of hosts) {
    expect(host.must("berth get hosts -o name")).toMatch(/h1.*h2/s);
    expect(host.must("berth status")).toMatch(/^Policy +0 promises/m);
  }
  const before = agents();
  expect(await play(...variables, settings("rack_a"))).toMatch(
    /^h1 .*changed=0.*failed=0.*\nh2 .*changed=0.*failed=0/m,
  );
  expect(agents()).toEqual(before);

  expect(await play(...variables, settings("rack_b"))).toMatch(
    /^h1 .*changed=2.*failed=0.*\nh2 .*changed=2.*failed=0/m,
  );
  for (const [index, pid] of agents().entries()) expect(pid).not.toBe(before[index]);
}, 1_800_000);

it("asks for berth_package if it is not set", async () => {
  await expect(play()).rejects.toThrow("Set berth_package to the file");
}, 300_000);
