/** What Cockpit's forms offer and refuse, on one host. Each test continues from the previous one's state. */
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import {
  browser,
  click,
  fill,
  find,
  frame,
  gainAdministrativeAccess,
  logIn,
  password,
  proceed,
  soon,
  textOf,
} from "./page.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 600_000 });

const machines = new MachineRoom();
const run = (line: string) => machines.host("h1").must(line);
const succeeds = (line: string) => vi.waitFor(() => run(line), { timeout: 90_000, interval: 500 });
const all = (selector: string) => `[...${frame}?.contentDocument.querySelectorAll(${JSON.stringify(selector)}) ?? []]`;
const valuesOf = (selector: string) => soon(`${all(selector)}.map(({ value }) => value)`);
const close = () => click(":modal [name=Close]");

beforeAll(async () => {
  await machines.open(["h1"]);
  machines.startGuest("h1", "web1");
  // With ACPI, QEMU asks the guest to release a device, which this one never does.
  run(`set -e
    virsh destroy web1; virsh dumpxml web1 | sed 's|</os>|&<features><acpi/></features>|' > /root/web1.xml
    virsh define /root/web1.xml; virsh start web1
    dpkg -i /share/*.deb
    berth import --all --host any > /root/site.cf
    berth fleet init --profile standard
    useradd -m -G sudo root1; echo 'root1:${password}' | chpasswd
    echo 'root1 ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/root1
    rm -f /run/nologin; systemctl start cockpit.socket`);
  await succeeds("berth policy push /root/site.cf --wait");
  await succeeds("berth events | grep 'CLAIMED.*web1'");
  run("berth config set --fleet shutdown_timeout 1");
});

afterAll(async () => {
  await browser?.close();
  await machines.close();
});

it("administrative access brings a guest's actions", async () => {
  await logIn(machines.host("h1"), "root1");
  await gainAdministrativeAccess();
  await click("#guests tbody a", "web1");
  await textOf("#guest").toContain("Detach");
});

// The page shows only the first steps of a timeline, so this comes before the other jobs.
it("a restore is shown as planned work", async () => {
  run("mkdir /srv/backup && berth backup setup /srv/backup --key-file /root/recovery.key; berth backup create web1");
  expect(run("berth restore web1 --yes 2>&1")).toMatch(/web1 runs on h1\.\n?$/);
  await textOf("main").toMatch(/berth restore web1.*h1 powered off web1.*h1 claimed web1/s);
  await textOf("main").not.toMatch(/stale cop|took over/);
});

it.each(["Change", "Attach", "Detach"])("a double click on %s opens one dialog", async (action) => {
  const button = find(`#guest [name=${action}]`);
  await soon(`${button} != null`).toBe(true);
  await browser.value(`[1, 2].forEach(() => ${button}.click())`);
  await textOf(":modal h2").toContain(action);
  // A refresh takes longer than the second click needs for its choices.
  run(`berth set web1 --note after-${action}`);
  await textOf("#guests tbody tr").toContain(`after-${action}`);
  expect(await browser.value(`${all("dialog")}.length`)).toBe(1);
  await close();
});

it("Detach offers only the kinds of devices that the guest has, and suggests them", async () => {
  run(
    "ip link add br7 up type bridge; berth attach web1 --bridge br7 --mac 52:54:00:0f:00:07; berth attach web1 --disk 1M",
  );
  await click("#guest [name=Detach]");
  await valuesOf(":modal [name=device] option").toEqual(["--disk", "--mac"]);
  await valuesOf(":modal #field---disk-list option").toEqual(["vda", "vdb"]);
  await valuesOf(":modal #field---mac-list option").toContain("52:54:00:0f:00:07");
  await close();
});

it("a disk that the guest does not release causes an event that says so", async () => {
  await fill("Detach", { device: "--disk", "--disk": "vdb" });
  await proceed(/vdb/);
  const events = run("berth events web1");
  expect(events).toMatch(/DEVICE_KEPT.*web1 has not released its disk vdb/);
  expect(events).not.toMatch(/running guest web1 was changed.*(detach|remov|not in the policy)/);
});

it("a guest that ignores its shutdown gets the fleet's timeout, or the one from Settings", async () => {
  const secondsToStop = () => {
    const sinceMs = performance.now();
    run("berth stop web1 --yes");
    const seconds = (performance.now() - sinceMs) / 1_000;
    run("berth start web1");
    return seconds;
  };
  // The default is a minute.
  expect(secondsToStop()).toBeLessThan(45);
  await fill("Settings", { "--shutdown-timeout": "12s" });
  await proceed(/more than 12 s to shut down/);
  expect(secondsToStop()).toBeGreaterThan(12);
  run("berth set web1 --no-shutdown-timeout");
});

it("Enter in the name of a snapshot submits it", async () => {
  await click("#guest [name=Snapshots]");
  await textOf(":modal").toContain("has no snapshots");
  await browser.value(`Object.assign(${find(":modal input")}, { value: "by-enter" }).focus()`);
  await browser.press("Enter");
  await textOf(":modal code").toContain("snapshot create --yes --dry-run web1 by-enter");
  await close();
});

it("a cloud image needs a key before its dry run", async () => {
  await fill("Create", { guest: "blog", "--image": "/srv/debian.qcow2" });
  await soon(`${all(":modal input:invalid")}.map(({ name }) => name)`).toEqual(["key"]);
  await textOf(":modal [role=status]").toBe("A dry run first shows what would happen.");
  await close();
});

it("a network counts as active as soon as virsh has started it", async () => {
  const dryRun = () => run("berth new blog --pxe --network lab --memory 64M --disk 1M --push --dry-run 2>&1");
  run(`echo "<network><name>lab</name><forward mode='bridge'/><bridge name='br7'/></network>" > /root/lab.xml
    virsh net-define /root/lab.xml`);
  expect(dryRun()).toContain("network lab is not active on h1");
  run("virsh net-start lab");
  expect(dryRun()).not.toContain("not active");
});

it("a new guest does not list the backups of a deleted one with its name", async () => {
  run("berth delete web1 --disks --yes");
  expect(run("berth new web1 --pxe --network lab --memory 64M --disk 1M --push 2>&1")).toMatch(/web1 runs on h1\.\n?$/);
  await click("#guests tbody a", "web1");
  await click("#guest [name=Backups]");
  await textOf(":modal").toContain("web1 has no backups");
  await click(":modal button", "Earlier guests of this name");
  await textOf(":modal").toMatch(/Backups of earlier guests named web1.*Restore/s);
  await close();
});

it("limited access removes the actions", async () => {
  await browser.value("document.querySelector('#super-user-indicator button').click()");
  const limit = `[...document.querySelectorAll("[role=dialog] button")].filter((each) => each.textContent === "Limit access")`;
  await soon(`${limit}.map((each) => each.click()).length`).toBe(1);
  await textOf("main").toContain("no administrative access");
  expect(await browser.value(`${all("button")}.length`)).toBe(0);
});
