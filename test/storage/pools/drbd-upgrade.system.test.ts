/**
 * Upgrades two mirrored servers and their witness under a guest that writes. Release 0.4.0 creates the volume, and
 * the fleet then passes through the previous release.
 * @module-tag exclusive
 */
import { copyFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { buildDebianPackage } from "../../support/debian-package.ts";
import { fleetConfig } from "../../support/fleet/fleet-policy.ts";
import { packageOf, releases } from "../../support/released-checkout.ts";
import { configureLibvirt, runLibvirt } from "../lab/hypervisor.ts";
import { enableLvm } from "../lab/iscsi.ts";
import { Lab } from "../lab/lab.ts";
import type { Machine } from "../lab/machine.ts";
import { checkData, nextWrite } from "../scenarios/scenarios.ts";
import { guestDirectory, type Host, hostNames, WritingGuest } from "../scenarios/writing-guest.ts";
import { createGroup } from "./drbd-pool.ts";
import { readGuestDisk, soon } from "./drbd-site.ts";
import { localDisk } from "./local-disk.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const members = ["h1", "h2", "h3"] as const;
type Member = (typeof members)[number];
const release = releases.latest.slice(0, 7);
const stack = new AsyncDisposableStack();
let lab: Lab;
let machines: Record<Member, Machine>;
let bed: { guest: WritingGuest; readDisk(owner: Host): Promise<Buffer> };
let volume = "";

const on = (host: Member, script: string) =>
  machines[host].run(`PATH=$PATH:/usr/local/bin\n${script}`, { timeoutMs: 400_000 });
const eventually = (host: Member, script: string) => vi.waitFor(() => on(host, script), soon);
const activeRelease = (host: Member) => on(host, "readlink /usr/lib/berth/current");
const tagsOn = (host: Host) => on(host, "lvs --noheadings -o lv_name,lv_tags vg0");

/** The machines have the dependencies, but their dpkg does not know that. */
const install = (host: Member, file: string) => on(host, `dpkg -i --force-depends ${join(lab.directory, file)}`);

async function prepare(host: Member): Promise<void> {
  const machine = machines[host];
  if (host !== "h3") {
    await Promise.all([configureLibvirt(machine), enableLvm(machine)]);
    await on(host, `${createGroup}; mkdir -p /var/lib/drbd; ln -s ${bed.guest.directoryOf(host)} ${guestDirectory}`);
  }
  // The lab's systemd reads only /run/units.
  await on(
    host,
    `rm -rf /etc/berth; mkdir -p /var/lib/dpkg
    ln -s /etc/systemd/system/berth-{agent.service,agent.path,dead-man.service} /run/units`,
  );
  await install(host, "outdated.deb");
  await machine.writeFile("/etc/berth/conf.d/test.yaml", fleetConfig([]));
  if (host !== "h3") await runLibvirt(machine);
}

beforeAll(async () => {
  lab = stack.use(await Lab.start());
  copyFileSync(packageOf(releases.latest), join(lab.directory, "released.deb"));
  copyFileSync(packageOf(releases.outdated), join(lab.directory, "outdated.deb"));
  renameSync(buildDebianPackage(lab.directory), join(lab.directory, "current.deb"));
  const guest = stack.use(new WritingGuest(join(lab.directory, "guest"), "qemu"));
  bed = { guest, readDisk: (owner) => readGuestDisk(machines[owner]) };
  const [h1, h2, h3] = await Promise.all([lab.boot("h1"), lab.boot("h2"), lab.boot("h3")]);
  machines = { h1, h2, h3 };
  await Promise.all(members.map(prepare));
  const tokens = (await on("h1", "berth fleet init --profile standard --tokens 2 2>/dev/null")).split("\n");
  await Promise.all([
    on("h2", `BERTH_TOKEN=${tokens[0]} berth fleet join`),
    on("h3", `BERTH_TOKEN=${tokens[1]} berth witness`),
  ]);
  await eventually("h1", "berth status | grep '3 of 3 voters'");
  await h1.writeFile("/run/site.cf", guest.policy(await localDisk(h1)));
  await on("h1", "berth policy push /run/site.cf --yes --wait");
  await nextWrite(bed, "h1");
  await on("h1", "berth pool add main drbd:vg0 --hosts h1,h2; berth set db --pool main");
  volume = await on("h1", "ls /dev/drbd/by-res");
});
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    for (const host of members)
      console.error(await on(host, "berth status || true; journalctl -u 'berth-*' -n 40").catch(String));
  }, 300_000),
);
afterAll(() => stack.disposeAsync());

it("the guest keeps writing through each host's upgrade, and its volume is adopted in place", async () => {
  for (const host of hostNames) expect(await tagsOn(host)).not.toContain("berth-mark-1=");
  // A pause, a restart or a reconnection would change one of these.
  await on("h1", "stdbuf -oL virsh event db --event lifecycle --loop >/run/lifecycle &");
  const history = () =>
    on("h1", "cat /run/lifecycle; virsh domid db; virsh domblklist db; dmesg | grep -c 'drbd.* -> '");
  const [before, first] = [await history(), bed.guest.acknowledged.length];
  for (const file of ["released.deb", "current.deb"])
    for (const host of ["h2", "h3", "h1"] as const) {
      await install(host, file);
      expect((await activeRelease(host)).includes(release)).toBe(file === "released.deb");
      await eventually("h1", "berth status | grep '3 of 3 voters'");
      await nextWrite(bed, "h1");
    }
  const tagged = [volume, `${volume}-meta`].map((name) => `${name} +\\S*berth-mark-1=\\S+`).join("\\s+");
  for (const host of hostNames) await expect.poll(() => tagsOn(host), soon).toMatch(new RegExp(`^${tagged}$`));
  expect(await on("h1", "berth pool volumes main")).toMatch(new RegExp(`${volume} .*this-fleet`));
  await checkData(bed, "h1");
  expect(await history()).toBe(before);
  const times = bed.guest.acknowledged.slice(first).map(({ atMs }) => atMs);
  const longestGapMs = Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)));
  console.log(`${times.length} writes during the upgrade, at most ${Math.round(longestGapMs)} ms apart`);
  expect(longestGapMs).toBeLessThan(5_000);
});

it("it then fails over with every acknowledged write", async () => {
  await eventually("h2", `berth get guests db -o json | tr -d ' \\n' | grep '"ready":\\["h2"'`);
  const cutMs = performance.now();
  await machines.h1.powerCut();
  console.log(`first write ${Math.round((await nextWrite(bed, "h2")).atMs - cutMs)} ms after the power cut`);
  await checkData(bed, "h2");
  expect(await on("h2", "virsh domblklist db")).toContain(volume);
});
