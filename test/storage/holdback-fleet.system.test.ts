/** Real agents, dead-men and guests on NFSv3, where nothing but the dead-man's block stops a late write. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { profiles } from "@berth/claims";
import { afterAll, beforeAll, beforeEach, expect, it, onTestFailed } from "vitest";
import type { Machine } from "./lab/machine.ts";
import { mountNfs, nfsExport, startNfsServer } from "./lab/nfs.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "./scenarios/lab-testbed.ts";
import { checkData, diagnose, nextWrite, otherThan, settle, until } from "./scenarios/scenarios.ts";
import type { Testbed } from "./scenarios/testbed.ts";
import { diskXml, guestDirectory, guestName, type Host, hostNames, pinnedName } from "./scenarios/writing-guest.ts";

const timeout = 900_000;
const device = "/run/watchdog-pipe";
/** The file that appears when a host's watchdog device would have reset it. */
const resetMarks = new Map<string, string>();
let bed: Testbed;

const setUp: LabStorageSetUp = async (lab, hosts, berth) => {
  const nas = await lab.boot("nas");
  await startNfsServer(nas);
  await nas.run(`cd ${nfsExport}; truncate -s 8M db.img h1.img h2.img`);
  const attach = async (host: Machine) => {
    resetMarks.set(host.name, join(host.directory, "reset"));
    await mountNfs(host, nas, 3);
    await host.run(`
      rm -f ${resetMarks.get(host.name)}; mkfifo ${device}; mkdir -p /run/berth
      (exec 3<>${device}; last=V
      while :; do
        if read -r -N 1 -t 3 -u 3 byte; then last=$byte; elif [ $last != V ]; then : >${resetMarks.get(host.name)}; fi
      done) &
      nice -n -20 ${berth.directory}/deploy/feed-watchdog.sh /run/berth berth-dead-man &`);
  };
  await Promise.all(hosts.map(attach));
  const disk = (name: string) => diskXml("file", `<source file='/mnt/nfs3/${name}.img'/>`);
  return {
    disk: disk("db"),
    pinnedDisk: disk,
    config: [`watchdog: ${device}`],
    attach,
    cutPath: (host) => lab.cut(host, "nas"),
    read: () => readSectors(nas, `${nfsExport}/db.img`),
  };
};

// Starting a process takes so long in User-mode Linux that the default profile would leave too little time.
beforeAll(async () => {
  bed = await startLabTestbed(setUp, { hasPins: true, profile: profiles.standard });
}, timeout);
beforeEach(() => onTestFailed(async () => console.error(await diagnose(bed))));
afterAll(() => bed?.[Symbol.asyncDispose]());

const wouldReset = (host: Host) => existsSync(resetMarks.get(host) ?? "");
const domainIds = (host: Host) => bed.sh(host, `virsh -q domid ${guestName}; virsh -q domid ${pinnedName(host)}`);

async function unplug(host: Host): Promise<void> {
  await bed.cutStorage(host);
  await bed.isolate(host);
}

function statusSays(host: Host, text: string): Promise<boolean> {
  return until(`the status of ${host} says "${text}"`, async () => {
    const [status] = (await agentClient({ socketPath: bed.socketOf(host) }).status()).items;
    const finding = status?.findings.find(({ code }) => code === "WRITES_HELD_BACK");
    return finding?.lines.some((line) => line.includes(text));
  });
}

/** Waits for this many feeds of the watchdog device. The feeder reports four times a second. */
async function feeds(host: Host, count: number): Promise<void> {
  await bed.sh(
    host,
    `fed=0; while ((fed < ${count})); do
      read -r _ _ at _ state _ </run/berth/watchdog-state
      if [ "$state" = fed ] && [ "$at" != "\${last:-}" ]; then fed=$((fed + 1)) last=$at; fi
      sleep 0.2
    done`,
  );
}

async function reboot(host: Host): Promise<void> {
  await bed.powerCut(host);
  await bed.heal();
  await bed.powerOn(host);
  expect(await settle(bed)).toBe(otherThan(host));
  expect(await bed.sh(host, "ip rule")).not.toContain("unreachable");
}

it("keeps every guest's memory through a switch's reboot and a restart of the dead-man", { timeout }, async () => {
  const owner = await settle(bed);
  const before = await domainIds(owner);
  for (const host of hostNames) await unplug(host);
  await statusSays(owner, `to hold back the last writes of ${guestName}`);
  await statusSays(owner, `paused until the storage is reachable again: ${pinnedName(owner)}`);
  await feeds(owner, 30);
  expect(hostNames.filter(wouldReset)).toEqual([]);
  // In User-mode Linux the restart takes longer than the device's timeout, so only the feeds after it count.
  await bed.sh(owner, "systemctl restart berth-dead-man");
  await feeds(owner, 5);
  rmSync(resetMarks.get(owner) ?? "", { force: true });
  await feeds(owner, 15);
  await bed.heal();
  await nextWrite(bed, owner);
  expect(await settle(bed)).toBe(owner);
  expect([await domainIds(owner), hostNames.filter(wouldReset)]).toEqual([before, []]);
  expect(await bed.sh(owner, "ip rule")).not.toContain("unreachable");
});

it("holds a fenced host's writes back until it reboots, and resets it once no guest works", { timeout }, async () => {
  const owner = await settle(bed);
  const os = `<os><type>hvm</type><loader type='rom'>${guestDirectory}/idle-rom</loader></os>`;
  const xml = `<domain type='qemu'><name>local</name><memory unit='MiB'>16</memory>${os}</domain>`;
  await bed.sh(owner, `echo "${xml}" >/run/local.xml; virsh create /run/local.xml`);
  await unplug(owner);
  await nextWrite(bed, otherThan(owner));
  await bed.heal();
  await statusSays(owner, "reboot it after you have shut down local");
  await bed.sh(
    owner,
    `failed() { nstat -asz IpOutNoRoutes | awk '/^Ip/ { print $2 }'; }
    before=$(failed); until (($(failed) > before)); do sleep 0.5; done`,
  );
  await checkData(bed, otherThan(owner));
  expect(wouldReset(owner)).toBe(false);
  await bed.sh(owner, "kill $(cat /run/libvirt/qemu/local.pid)");
  await until("the host would be reset", () => wouldReset(owner));
  await reboot(owner);
});

it("resets a host whose block is removed", { timeout }, async () => {
  const owner = await settle(bed);
  await unplug(owner);
  await nextWrite(bed, otherThan(owner));
  expect(wouldReset(owner)).toBe(false);
  await bed.sh(owner, "ip rule delete priority 0 dport 2049 unreachable");
  await statusSays(owner, "a path was open");
  await until("the host would be reset", () => wouldReset(owner));
  expect(await bed.sh(owner, "ip rule")).toContain("dport 2049");
  await reboot(owner);
});
