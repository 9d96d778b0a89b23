/**
 * Runs the dead-man under its shipped unit, with QEMU processes on the kernel's NFS and iSCSI clients. The test writes
 * the agent's files. There is no libvirt, so no suspend returns, as when the storage hangs.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { DeadManFeed, HoldbackState } from "@berth/claims";
import type { DeadManHeartbeat } from "@berth/dead-man/dead-man-link";
import { openDeadManLink } from "@berth/dead-man/file-link";
import { readTmpfsFile } from "@berth/dead-man/tmpfs-file";
import { afterAll, beforeAll, beforeEach, expect, it, onTestFailed } from "vitest";
import { fleetConfig, uuidOf } from "../support/fleet/fleet-policy.ts";
import { Installation, startService } from "./lab/hypervisor.ts";
import { loginIscsi } from "./lab/iscsi.ts";
import { Lab } from "./lab/lab.ts";
import { feederScript } from "./lab/lab-fleet.ts";
import { startLioTarget } from "./lab/lio.ts";
import type { Machine } from "./lab/machine.ts";
import { mountNfs, nfsExport, startNfsServer } from "./lab/nfs.ts";
import { until } from "./scenarios/scenarios.ts";

const timeout = 600_000;
const device = "/run/watchdog-pipe";
/** System calls take so long in User-mode Linux that a real profile would leave too little time. */
const times = { killMs: 6_000, stopMs: 12_000, watchdogMs: 6_000, pollMs: 500 };
const listed = ["share", "san"];

let lab: Lab;
let nas: Machine;
let host: Machine;

beforeAll(async () => {
  lab = await Lab.start();
  const berth = new Installation(join(lab.directory, "berth"));
  [nas, host] = await Promise.all([lab.boot("nas"), lab.boot("h1"), berth.build()]);
  await startNfsServer(nas);
  await startLioTarget(nas);
  await nas.run(`cd ${nfsExport}; truncate -s 1M share pinned`);
  const mount = await mountNfs(host, nas, 3);
  const [lun] = await loginIscsi(host, nas);
  await host.writeFile("/etc/berth/config.yaml", fleetConfig([`watchdog: ${device}`]));
  await host.run(`
    chmod 600 /etc/berth/config.yaml; mkdir -p /var/lib/berth /run/berth /run/libvirt/qemu; : >/var/lib/berth/fleet.json
    # This reader stands for softdog. It leaves a file where softdog would reset the host.
    mkfifo ${device}
    (exec 3<>${device}; last=V
    while :; do
      if read -r -N 1 -t 3 -u 3 byte; then last=$byte; elif [ $last != V ]; then : >${host.directory}/reset; fi
    done) &
    ${feederScript(`${berth.directory}/deploy`)}`);
  const disks = {
    share: `${mount}/share`,
    san: `${lun},aio=native`,
    pinned: `${mount}/pinned`,
    local: "/var/lib/local",
  };
  await host.run("truncate -s 1M /var/lib/local");
  for (const [guest, disk] of Object.entries(disks))
    await host.run(`
      qemu-system-x86_64 -machine none -nodefaults -display none -name guest=${guest} -uuid ${uuidOf(guest)} \\
        -drive if=none,id=disk,format=raw,cache=none,file=${disk} -monitor unix:/run/${guest}.sock,server,nowait \\
        -pidfile /run/libvirt/qemu/${guest}.pid -daemonize`);
  await writeFeed(600_000);
  await startService(host, berth, "dead-man");
}, timeout);

beforeEach(() => onTestFailed(async () => console.error(await host.run(`cat ${host.directory}/dead-man.log`))));
afterAll(() => lab?.[Symbol.asyncDispose]());

async function writeFeed(leaseMs: number, change: Partial<DeadManFeed> = {}): Promise<void> {
  const [bootId = "", uptime] = (await host.run("cat /proc/sys/kernel/random/boot_id /proc/uptime")).split(/\s/);
  const endMs = Math.round(Number(uptime) * 1_000) + leaseMs;
  const guests = listed.map((guest) => ({
    guest,
    uuid: uuidOf(guest),
    resumeInFlight: false,
    onIsolated: { kind: "pause" as const },
    ...(change.isFenced !== true && { owned: true as const }),
  }));
  const deadline = { bootMs: endMs, monoMs: endMs };
  const drafts = join(host.directory, `feed-${endMs}`);
  const feed = { bootId, inc: 1, deadline, ...times, guests, ...change };
  openDeadManLink(drafts, bootId).writeFeed(feed);
  await host.run(`mkdir -p /run/drafts; cp ${drafts}/* /run/drafts; mv /run/drafts/* /run/berth`);
}

async function heartbeat(): Promise<DeadManHeartbeat> {
  const copy = join(host.directory, "heartbeat");
  await host.run(`cat /run/berth/dead-man-heartbeat >${copy}`);
  return readTmpfsFile(copy) as DeadManHeartbeat;
}

function holdbackWith(what: string, holds: (state: HoldbackState) => boolean): Promise<HoldbackState> {
  return until(what, async () => {
    const { holdback } = await heartbeat();
    return holdback !== undefined && holds(holdback) && holdback;
  });
}

/** Waits until the feeder has reported this state in as many different rounds. It has four rounds a second. */
async function feederReports(state: "fed" | "stopped", rounds: number): Promise<void> {
  await host.run(`
    seen=0 last=
    while ((seen < ${rounds})); do
      read -r _ _ at _ state _ </run/berth/watchdog-state
      if [ "$state" = ${state} ] && [ "$at" != "$last" ]; then seen=$((seen + 1)) last=$at; fi
      sleep 0.2
    done`);
}

async function write(letter: string): Promise<void> {
  const command = `qemu-io disk "aio_write -P ${letter.charCodeAt(0)} 0 4096"`;
  for (const guest of listed) await host.run(`echo '${command}' | socat - UNIX:/run/${guest}.sock`);
}

const onServer = () =>
  nas.run(`head -c 1 ${nfsExport}/share; dd if=/dev/ubda count=1 iflag=direct status=none | head -c 1`);
const stoppedGuests = () =>
  host.run(`
    cd /run/libvirt/qemu
    for file in *.pid; do if grep -qs '^State:.T' /proc/$(cat $file)/task/*/status; then echo \${file%.pid}; fi; done`);

/** Ends the lease during an outage in which both guests have written, and ends the outage once that is held back. */
async function holdBack(letter: string): Promise<HoldbackState> {
  await lab.cut("h1", "nas");
  await write(letter);
  await writeFeed(3_000);
  const state = await holdbackWith(
    "the writes are held back, and the other guest on the share is frozen",
    ({ guests, bystanders }) => guests.filter(({ state }) => state === "held").length === 2 && bystanders.length > 0,
  );
  await lab.heal();
  return state;
}

async function awaitRefusals(): Promise<void> {
  await host.run(`
    refused() { nstat -asz IpOutNoRoutes | awk '/^Ip/ { print $2 }'; }
    before=$(refused); until (($(refused) > before + 2)); do sleep 0.5; done`);
}

async function regainLease(expected: string): Promise<void> {
  await writeFeed(600_000);
  await until("all guests are thawed", async () => (await stoppedGuests()) === "");
  await until("the writes have arrived", async () => (await onServer()) === expected);
  expect((await heartbeat()).holdback).toBeUndefined();
  expect(await host.run("ip rule")).not.toContain("unreachable");
}

it("holds writes back without a reset, through its own restart, until the lease returns", { timeout }, async () => {
  await write("a");
  await until("the first writes have arrived", async () => (await onServer()) === "aa");
  await feederReports("fed", 1);
  expect(await holdBack("b")).toMatchObject({ bystanders: [{ guest: "pinned" }], working: ["local"] });
  expect(await stoppedGuests()).toBe("pinned\nsan\nshare");
  await feederReports("fed", 40);
  expect(existsSync(join(host.directory, "reset"))).toBe(false);
  // In User-mode Linux a restart takes longer than softdog's timeout, so only the feeds after it are checked.
  await host.run("systemctl restart berth-dead-man");
  await feederReports("fed", 10);
  await awaitRefusals();
  expect(await onServer()).toBe("aa");
  await regainLease("bb");
});

it("stops feeding the watchdog once a block was removed, although it restores that block", { timeout }, async () => {
  await holdBack("c");
  await host.run("ip rule delete priority 0 dport 2049 unreachable");
  await holdbackWith("the leak is noted", ({ guests }) => guests.some(({ state }) => state === "leaked"));
  await feederReports("stopped", 10);
  expect(await host.run("ip rule")).toContain("dport 2049");
  expect((await heartbeat()).watchdog).toBe("stopped");
  await regainLease("cc");
});

it("waits after a fence while another guest works, and no write survives the reset", { timeout }, async () => {
  await holdBack("d");
  await writeFeed(-20_000, { isFenced: true });
  await holdbackWith("the fence is noted", ({ isFenced }) => isFenced);
  await feederReports("fed", 20);
  await host.run("kill $(cat /run/libvirt/qemu/local.pid)");
  await holdbackWith("no guest works", ({ working }) => working.length === 0);
  await feederReports("stopped", 10);
  await host.run("systemctl stop berth-dead-man");
  await awaitRefusals();
  await host.powerCut();
  await host.boot();
  await mountNfs(host, nas, 3);
  expect([await host.run("head -c 1 /mnt/nfs3/share"), await onServer()]).toEqual(["c", "cc"]);
});
