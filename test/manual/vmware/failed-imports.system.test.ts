/** The disk of these OVAs has no operating system, so virt-v2v starts its machine, but converts nothing. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import * as page from "../../fleet/cockpit/page.ts";
import { damageMiddle, writeOva, writeRandomDisk } from "../../support/ova-files.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { conversionTraces, guestTraces } from "./leftovers.ts";
import { ovaFiles } from "./ova.ts";

const machines = new MachineRoom();
const host = () => machines.host("h1");
const run = (command: string) => machines.run("h1", command, 600_000);
const soon = <Result>(check: () => Result) => vi.waitFor(check, { timeout: 180_000, interval: 500 });
const traces = () => conversionTraces(host()) + guestTraces(host(), "erp");
const guest = { disks: ["data.vmdk"], macs: ["00:50:56:AA:BB:01", ""], cpus: 2, memoryMib: 512 };
const importOf = (name: string) => `berth import --ova /share/${name}.ova --pool main --bridge br0 erp`;

beforeAll(async () => {
  await machines.open(["h1"]);
  const { share } = host();
  machines.mountAsNas("h1");
  copyFileSync(join(ovaFiles(), "kernel.tar"), join(share, "kernel.tar"));
  writeRandomDisk(share, "data", 2 ** 21);
  writeOva(share, "blank", { ...guest, firmware: "efi" });
  writeOva(share, "multicast", { ...guest, macs: ["01:50:56:aa:bb:01"] });
  writeOva(share, "huge", { ...guest, cpus: 9_999 });
  damageMiddle(writeOva(share, "damaged", guest));
  host().must(`set -e; cd; export USER=root; tar -xf /share/kernel.tar -C /; ip link add br0 up type bridge
    head -c 1M /share/blank.ova > /share/short.ova; dpkg -i berth_*.deb; berth fleet init --fleet shop`);
  await soon(() => host().must("berth pool add main dir:/srv/guests"));
}, 600_000);
afterAll(() => machines.close());

it("a dry run shows the hardware and the disks, and changes nothing", () => {
  const { status, output } = run(`${importOf("blank")} --dry-run`);
  expect(status, output).toBe(0);
  expect(output).toMatch(/erp gets 2 CPUs, 512 ?MiB of memory and UEFI firmware/);
  expect(output).toContain("Interface 1 keeps the MAC address 00:50:56:aa:bb:01 on the bridge br0.");
  expect(output).toContain("Interface 2 gets a new MAC address");
  expect(output).toContain("The disk data.vmdk is converted to /srv/guests/berth-erp-vda-");
  expect(traces()).toBe("");
});

it("Cockpit's form suggests the OVAs of a pool, and shows the same dry run", { timeout: 300_000 }, async () => {
  host().must(`set -e; cp /share/blank.ova /srv/guests; useradd -m -G sudo root1; echo 'root1:${page.password}' | chpasswd
    echo 'root1 ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/root1; rm -f /run/nologin; systemctl start cockpit.socket`);
  onTestFinished(() => page.browser?.close());
  await page.logIn(host(), "root1");
  await page.gainAdministrativeAccess();
  await page.fill("Import", { "--ova": "/srv/guests/blank.ova", guest: "erp", link: "--bridge", "--bridge": "br0" });
  await page.soon(`${page.find(":modal #field---ova-list option")}?.value`).toBe("/srv/guests/blank.ova");
  await page
    .textOf(":modal")
    .toMatch(/keeps the MAC address 00:50:56:aa:bb:01 on the bridge br0.*Nothing has changed/s);
  host().must("rm /srv/guests/blank.ova");
  expect(traces()).toBe("");
});

it.each([
  [importOf("short"), /short.ova is incomplete: it ends within data.vmdk/],
  [importOf("damaged"), /damaged.ova is damaged: data.vmdk does not have the checksum/],
  [importOf("multicast"), /01:50:56:aa:bb:01, which must be a unicast/],
  [importOf("huge"), /states 9999 CPUs/],
  [importOf("blank").replace("br0", "br9"), /the bridge br9 was not found/],
  [importOf("blank").replace("main", "other"), /the fleet has no pool "other"/],
  ["berth import --ova /share/blank.ova", /--ova needs --pool/],
  ["berth import --ova '/share/my guest.ova' --pool main", /cannot be named after/],
  ["berth import erp --pool main", /--pool needs --ova/],
])("`%s` fails, and leaves nothing", (command, message) => {
  const { status, output } = run(command);
  expect(output).toMatch(message);
  expect(status).not.toBe(0);
  expect(traces()).toBe("");
});

it.each(["virt-v2v-in-place", "nbdkit"])("a host without %s names the packages", (program) => {
  const { output } = run(`mv /usr/bin/${program} /root; ${importOf("blank")}; mv /root/${program} /usr/bin`);
  expect(output).toContain(`h1 lacks ${program}; install the packages virt-v2v and nbdkit`);
});

it("a guest that virt-v2v cannot convert gets its reason, and leaves nothing", { timeout: 600_000 }, () => {
  const { status, output } = run(importOf("blank"));
  expect(output).toMatch(/blank.ova cannot be converted by virt-v2v: inspection could not detect/);
  expect(status).not.toBe(0);
  expect(traces()).toBe("");
});

/** Returns the job's id and the process of the converter's machine. */
async function beginConversion() {
  host().start(`USER=root ${importOf("blank")}`);
  const pid = await soon(() =>
    host().must("grep -las 'user,id=[u]sernet.*restrict=on' /proc/[0-9]*/cmdline | cut -d/ -f3 | grep ."),
  );
  return { job: host().must("ls /var/lib/berth/imports").trim(), pid: Number.parseInt(pid, 10) };
}

async function expectUndone(job: string) {
  const read = `curl -s --unix-socket /run/berth/agent.sock http://berth/v1/jobs/${job}`;
  await soon(() => expect(host().must(read)).toMatch(/"state": ?"undone"/));
  expect(traces()).toBe("");
}

it("the converter is confined, and a cancellation ends it and leaves nothing", { timeout: 400_000 }, async () => {
  const { job, pid } = await beginConversion();
  expect(host().must(`ls -A /proc/${pid}/root/var/lib/berth`)).toBe("imports\n");
  expect(host().must(`ls -A /proc/${pid}/root/run`)).not.toMatch(/berth|libvirt/);
  expect(host().must(`cat /proc/${pid}/net/dev`)).not.toContain("br0");
  host().must(`USER=root berth cancel ${job}`);
  await expectUndone(job);
});

it("an agent that is killed during a conversion leaves nothing", { timeout: 400_000 }, async () => {
  const { job } = await beginConversion();
  host().must("systemctl kill --kill-who=main --signal=KILL berth-agent");
  await expectUndone(job);
});
