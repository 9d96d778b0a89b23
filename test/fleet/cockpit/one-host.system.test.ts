/** Cockpit on one host with the package and a ROM guest. Each test continues from the previous one's state. */
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { Gate } from "../jobs/gate.ts";
import {
  address,
  browser,
  click,
  fill,
  find,
  gainAdministrativeAccess,
  logIn,
  password,
  proceed,
  soon,
  textOf,
} from "./page.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 600_000 });

const machines = new MachineRoom();
const waitOptions = { timeout: 90_000, interval: 500 };
const run = (line: string) => machines.host("h1").must(line);
const succeeds = (line: string) => vi.waitFor(() => run(line), waitOptions);
let gate: Gate;

beforeAll(async () => {
  await machines.open(["h1"]);
  const { share } = machines.host("h1");
  gate = new Gate(join(share, "gate"));
  copyFileSync(join(import.meta.dirname, "../jobs/preload.ts"), join(share, "preload.mts"));
  const dropIn = "[Service]\nEnvironment=NODE_OPTIONS=--import=/share/preload.mts TEST_GATE=/share/gate";
  machines.startGuest("h1", "web1");
  run(`set -e
    mkdir -p /etc/systemd/system/berth-agent.service.d
    echo '${dropIn}' > /etc/systemd/system/berth-agent.service.d/gate.conf
    dpkg -i /share/*.deb
    mkdir -p /etc/berth/conf.d; printf 'shutdown_timeout: 1\\n' > /etc/berth/conf.d/site.yaml
    useradd -m -G adm support; echo 'support:${password}' | chpasswd
    berth import --all --host any > /root/site.cf
    berth fleet init --profile standard
    useradd -m -G sudo root1; echo 'root1:${password}' | chpasswd
    echo 'root1 ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/root1
    rm -f /run/nologin; systemctl start cockpit.socket`);
  await succeeds("berth policy push /root/site.cf --wait");
  await succeeds("berth events | grep 'CLAIMED.*web1'");
});

afterAll(async () => {
  await browser?.close();
  await machines.close();
  gate?.close();
});

it("stops a guest after a dry run, in the name of the user", async () => {
  await logIn(machines.host("h1"), "root1");
  await gainAdministrativeAccess();
  await click("#guests tbody a", "web1");
  await click("#guest [name=Stop]");
  await proceed(/will be shut down/);
  expect(run("virsh list --name")).not.toContain("web1");
  expect(run("berth audit")).toMatch(/root1.*stop web1/);
});

it("renames a stopped guest", async () => {
  for (const [from, to] of [
    ["web1", "www"],
    ["www", "web1"],
  ] as const) {
    await fill("Rename", { name: to });
    await proceed(new RegExp(`${from} is renamed to ${to}`));
    expect(run("virsh list --all --name").split("\n")).toContain(to);
    await click("#guests tbody a", to);
  }
});

it("gives a guest a note and a label, and shows them as text", async () => {
  await fill("Settings", { "--note": "<b>Shop</b> $(x)", "--label": "public", protection: "--protect" });
  await proceed(/web1 is protected/);
  await textOf("#guests tbody tr").toMatch(/protected\s*public\s*<b>Shop<\/b> \$\(x\)/);
});

it("a job outlasts a reload", async () => {
  const job = gate.trace("web1", { index: 0, step: "clone", moment: "before", count: 1 });
  await fill("Clone", { clone: "web2" });
  await click(":modal [name=proceed]:enabled");
  await expect.poll(() => job.isHeld, waitOptions).toBe(true);
  const childOfCockpit = run("pgrep --oldest -f '[b]erth.* clone '").trim();

  await browser.go(address);
  // Cockpit terminates its child, which must not cancel the job.
  await succeeds(`! grep -q clone /proc/${childOfCockpit}/cmdline`);
  await textOf("#jobs tbody tr").toMatch(/berth clone web1 web2.*running/);
  job.runTo(undefined);
  await textOf("#jobs tbody tr").toMatch(/berth clone web1 web2done/);
  await succeeds("virsh domstate web2 | grep running");
});

it("suggests the host's bridges, and detaches an interface", async () => {
  run("ip link add br7 up type bridge");
  await click("#guests tbody a", "web2");
  await click("#guest [name=Attach]");
  await soon(`[...${find(':modal [name="--bridge"]')}?.list.options ?? []].map(({ value }) => value)`).toContain("br7");
  await click(":modal [name=Close]");
  await fill("Attach", { device: "--bridge", "--bridge": "br7", "--mac": "52:54:00:0f:00:07" });
  await proceed(/br7/);
  const interfaces = () => run("virsh domiflist web2 --inactive");
  await expect.poll(interfaces, waitOptions).toContain("br7");
  const mac = "52:54:00:0f:00:07";
  await fill("Detach", { device: "--mac", "--mac": mac });
  await proceed(new RegExp(mac));
  await expect.poll(interfaces, waitOptions).not.toContain("br7");
});

it("backs a guest up, and restores it", async () => {
  run("mkdir /srv/backup && berth backup setup /srv/backup --key-file /root/recovery.key");
  await click("#guests tbody a", "web2");
  await click("#guest [name=Backups]");
  await textOf(":modal").toContain("web2 has no backups");
  await click(":modal button", "Back up now");
  await proceed(/web2/);
  await click("#guest [name=Backups]");
  await click(":modal button", "Restore");
  await click(":modal button", "Dry run");
  await proceed(/is restored to/);
  expect(run("virsh domblklist web2")).toContain("berth-web2-vda-");
});

it("undoes the restore, and offers a test of the backup", async () => {
  await click("#guest [name=Backups]");
  await click(":modal button", "Undo the last restore");
  await proceed(/web2 returns to the disks/);
  await succeeds("virsh domstate web2 | grep running");
  expect(run("virsh domblklist web2")).not.toContain("berth-web2-vda-");
  await click("#guest [name=Backups]");
  await click(":modal button", "Test");
  await textOf(":modal pre").toContain("boots it without a network");
  await click(":modal [name=Close]");
});

it("brings up a clone that policy keeps down, and resets it", async () => {
  await fill("Clone", { clone: "web3", "--down": true });
  await proceed(/web3/);
  expect(run("berth start web3")).toContain("`berth set web3 --up` starts it");
  await click("#guests tbody a", "web3");
  await click('#guest [name="Bring up"]');
  await proceed(/Policy lets web3 run/);
  await succeeds("virsh domstate web3 | grep running");
  await click("#guest [name=Reset]");
  await proceed(/will be reset/);
});

it("deletes no disk that was attached after the dry run", async () => {
  await fill("Delete", { "--disks": true });
  await textOf(":modal [role=status]").toContain("Nothing has changed yet");
  // A job asks the gate in this process, which `run` would block.
  const attach = "qemu-img create -f qcow2 /srv/payroll.qcow2 1M; berth attach web3 --disk /srv/payroll.qcow2";
  expect(await once(machines.host("h1").start(attach), "exit")).toEqual([0, null]);
  await click(":modal [name=proceed]");
  await textOf(":modal").toMatch(/the plan has changed.*payroll.*The command failed/s);
  expect(run("ls /srv/payroll.qcow2; virsh domstate web3")).toMatch(/^\/srv\/payroll.qcow2\nrunning/);
});

it("restores a deleted guest from its backup", async () => {
  await click(":modal [name=Close]");
  expect(await once(machines.host("h1").start("berth delete web2 --disks --yes"), "exit")).toEqual([0, null]);
  await click('[name="Former guests"]');
  await click(":modal button", "Backups");
  await click(":modal button", "Restore");
  await click(":modal button", "Dry run");
  await proceed(/web2 starts once it is restored/);
  await succeeds("virsh domstate web2 | grep running");
});

it("offers the help desk exactly its tasks, which it can also do in a terminal", async () => {
  const asSupport = (line: string) => machines.host("h1").run(`su support -c 'berth ${line}'`);
  expect(asSupport("start web1")).not.toMatchObject({ status: 0 });
  run("berth config set --fleet operator_group adm");
  await succeeds("su support -c 'berth start web1'");
  await logIn(machines.host("h1"), "support");
  await click("#guests tbody a", "web1");
  const offered = `[...${find("#guest")}?.querySelectorAll("[data-actions] button") ?? []].map(({ name }) => name)`;
  await soon(offered).toEqual(["Stop", "Reboot", "Reset", "Console", "Display", "Back up"]);
  await click('#guest [name="Back up"]');
  await proceed(/web1 is backed up/);
  expect(asSupport("backup list web1").output).toContain(" full ");
  expect(asSupport("reboot web1")).toMatchObject({ status: 0 });
  expect(asSupport("stop --label public")).toMatchObject({ status: 0, output: expect.not.stringContaining("unknown") });
  for (const line of [
    "set web1 --note mine",
    "snapshot create web1 one",
    "drain",
    "move web1",
    "backup verify",
    "fleet shutdown --dry-run",
  ])
    expect(asSupport(line), line).toMatchObject({ status: 5 });
  run("berth config unset --fleet operator_group");
  await succeeds("! su support -c 'berth get guests'");
});
