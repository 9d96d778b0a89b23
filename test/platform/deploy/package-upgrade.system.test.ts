/**
 * Upgrades two hosts and a witness from the package of the latest release, with ROM guests. Each
 * test continues from the previous one's state.
 */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { packageOf, releases } from "../../support/released-checkout.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 400_000, hookTimeout: 600_000 });

const machines = new MachineRoom();
const members = ["h1", "h2", "nas"];
const packages = { released: "/share/released.deb", current: "/root/berth_*.deb" };
const on = (host: string, line: string) => machines.host(host).must(line).trim();
const succeeds = (host: string, line: string) =>
  vi.waitFor(() => on(host, line), { timeout: 120_000, interval: 1_000 });
const runningOn = (host: string) => on(host, "virsh list --name --state-running");
/** Changes when web1 is restarted or paused. */
const historyOn = (host: string) =>
  on(host, "virsh domid web1; journalctl -u berth-dead-man | grep -c 'DEADLINE_PASSED.* [1-9] protected' || true");

async function untilAllVote(): Promise<void> {
  for (const host of ["h1", "h2"]) await succeeds(host, "berth status | grep '3 of 3 voters'");
}

async function install(release: keyof typeof packages, host: string, owner: string): Promise<void> {
  const before = historyOn(owner);
  on(host, `dpkg -i --force-downgrade ${packages[release]}`);
  expect(on(host, "berth --version").includes(releases.latest.slice(0, 7))).toBe(release === "released");
  await untilAllVote();
  expect(historyOn(owner)).toBe(before);
  for (const each of ["h1", "h2"]) expect(runningOn(each), each).toBe(each === owner ? "web1" : "");
}

const untilMovable = (to: string) => succeeds(to, `berth move web1 --to ${to} --dry-run | grep -w live`);

beforeAll(async () => {
  await machines.open(members);
  copyFileSync(packageOf(releases.latest), join(machines.host("nas").share, "released.deb"));
  on("nas", "systemctl mask --now libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket");
  for (const guest of ["web1", "db1"]) machines.startGuest("h1", guest);
  // A ROM guest ignores its power button.
  on("h1", "mkdir -p /etc/berth/conf.d; echo 'shutdown_timeout: 1' > /etc/berth/conf.d/site.yaml");
  for (const host of members) on(host, `dpkg -i ${packages.released}`);
  on("h1", "berth import --all --host any > /root/site.cf; berth fleet init --tokens 2 > /share/tokens");
  on("h2", "BERTH_TOKEN=$(sed -n 1p /share/tokens) berth fleet join");
  on("nas", "BERTH_TOKEN=$(sed -n 2p /share/tokens) berth witness");
  await untilAllVote();
  on("h1", "berth policy push /root/site.cf --wait");
  for (const guest of ["web1", "db1"]) await succeeds("h1", `berth events | grep 'CLAIMED.*${guest}'`);
  await succeeds("h1", "berth stop db1");
});

afterAll(() => machines.close());

it("upgrades the guests' host, while one guest keeps running and the other stays stopped", () =>
  install("current", "h1", "h1"));

it("migrates live to a host of the release", async () => {
  await untilMovable("h2");
  on("h1", "berth move web1 --to h2");
  expect(runningOn("h1")).toBe("");
  expect(runningOn("h2")).toBe("web1");
});

it("fails over to the upgraded host, with the vote of the release's witness", async () => {
  await untilMovable("h1");
  await machines.powerCut("h2");
  await succeeds("h1", "virsh domstate web1 | grep running");
  await machines.powerOn("h2");
  await untilAllVote();
  expect(runningOn("h2")).toBe("");
});

it.each(["h2", "nas"])("upgrades %s", (host) => install("current", host, "h1"));

it("takes a host back to the release, which then lifts the stop", async () => {
  await install("released", "h1", "h1");
  await succeeds("h1", "berth start db1");
  await expect.poll(() => `${runningOn("h1")} ${runningOn("h2")}`.match(/db1/g)).toEqual(["db1"]);
});
