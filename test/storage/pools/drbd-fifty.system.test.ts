/**
 * A pool with 50 volumes. Berth creates the first and the last, and a script copies the others, which is much faster.
 * @module-tag exclusive
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { beforeAll, expect, it, vi } from "vitest";
import { resourceSchema, resourceText, slots } from "../../../packages/storage/src/volumes/drbd-resource-file.ts";
import { checkData, nextWrite, settle, timeFailover } from "../scenarios/scenarios.ts";
import { type Host, hostNames } from "../scenarios/writing-guest.ts";
import { linear, linkedHosts, soon, useMirroredSite } from "./drbd-site.ts";

const count = 50;
const site = useMirroredSite({ sdb: linear(1, 420), sdc: linear(421, 420) }, 841);
const { berth, ask } = site;
const patiently = { timeout: 900_000, interval: 5_000 };
/** Each begins with its own name. */
const copies = Array.from(
  { length: count - 2 },
  (_, index) => `berth-old${index}-vda-${String(index).padStart(8, "0")}`,
);

const countOn = async (host: Host, state: string) =>
  Number(await site.sh(host, `grep -c '${state}' /proc/drbd || true`));
const untilCount = (state: string, expected: number) =>
  vi.waitFor(async () => expect(await countOn("h1", state)).toBe(expected), patiently);
const untilAllInSync = (expected = count) => untilCount("cs:Connected .*UpToDate/UpToDate", expected);

async function timed(what: string, work: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now();
  await work();
  console.log(`${what} took ${Math.round((performance.now() - beganMs) / 1000)} s`);
}

async function addCopies(): Promise<void> {
  const name = await site.volume("db-hda");
  const original = resourceSchema.parse(JSON.parse(await site.sh("h1", `sed -n '2s/^# //p' /etc/drbd.d/${name}.res`)));
  const { directory } = site.machine("h1");
  const resources = copies.map((name, index) => {
    return { ...original, name, bytes: 2 ** 20, slot: (original.slot + 1 + index) % slots.count };
  });
  for (const resource of resources)
    writeFileSync(
      join(directory, `${resource.name}.res`),
      resourceText(resource, "/usr/lib/berth/current/deploy/drbd-fence-peer"),
    );
  await site.onBoth(`
    tag=$(lvs --noheadings -o lv_tags vg0/${name} | grep -o 'berth-fleet-1=\\w*')
    for name in ${copies.join(" ")}; do
      for each in $name $name-meta; do echo "lvcreate -An -Zn -Wn -L 4M -n $each --addtag $tag vg0"; done
    done | lvm
    for name in ${copies.join(" ")}; do
      echo $name | dd of=/dev/vg0/$name conv=fsync status=none
      drbdmeta --force 999 v08 /dev/vg0/$name-meta flex-external create-md
    done`);
  await site.onBoth(`cp ${directory}/*.res /run/tmp; cp /run/tmp/*.res /etc/drbd.d; sync`);
  await untilCount("cs:Connected", count - 1);
  const minors = resources.map(({ slot }) => slots.firstMinor + slot);
  await site.sh("h1", `for minor in ${minors.join(" ")}; do drbdsetup new-current-uuid $minor --clear-bitmap; done`);
}

beforeAll(async () => {
  await berth(`pool add main drbd:vg0 ${linkedHosts}`);
  await berth("set db --pool main");
  await timed("the copies", addCopies);
  await untilAllInSync(count - 1);
});

it("the last volume is created, and status and the pool show all", async () => {
  await timed("the creation", () => berth("attach db --disk 1M"));
  await expect.poll(() => ask("status"), soon).toContain(`${count} of ${count} DRBD resources in sync`);
  await timed("the list", async () =>
    expect((await ask("pool volumes main")).match(/this-fleet/g)).toHaveLength(count),
  );
});

it("after the guest has failed over, its former host boots and brings every volume up", async () => {
  console.log(`first write ${Math.round(await timeFailover(site.bed, await settle(site.bed)))} ms after the power cut`);
  await site.bed.powerOn("h1");
  await timed("bringing them up", () => untilAllInSync());
  await expect.poll(() => ask("status"), soon).toContain(`${count} of ${count} DRBD resources in sync`);
});

it("status names every volume of a dead disk, and one command restores them", async () => {
  await site.breakDisk("h1", "sdb");
  await timed("unmapping", () => expect.poll(() => site.sh("h1", "ls /dev"), patiently).not.toMatch(/^vg0$/m));
  await expect.poll(() => ask("status"), soon).toContain(`0 of ${count} DRBD resources in sync`);
  const { items } = await agentClient({ socketPath: site.bed.socketOf("h1") }).status();
  expect(items[0]?.replication?.filter(({ state }) => state === "degraded")).toHaveLength(count);
  await site.sh("h1", "vgcreate vg0 /dev/mapper/sdc");
  // Each volume takes a dozen programs, which start slowly in User-mode Linux.
  const repair = () => site.machine("h1").run("berth pool repair main --timeout 40m", { timeoutMs: 2_500_000 });
  await timed("the repair", repair);
  await untilAllInSync();
  const read = `for name in ${copies.join(" ")}; do dd if=/dev/vg0/$name bs=512 count=1 iflag=direct status=none | head -n 1; done`;
  expect((await site.sh("h1", read)).split("\n")).toEqual(copies);
  await checkData(site.bed, (await nextWrite(site.bed)).host);
}, 3_600_000);

it("no agent has lost its lease or restarted meanwhile", async () => {
  const logs = site.bed.logs();
  for (const host of hostNames) {
    expect(logs[`${host}/agent.log`]).not.toContain("LEASE_LOST");
    expect(await site.sh(host, "systemctl show -P NRestarts berth-agent")).toBe("0");
  }
  expect(await site.sh("h2", "virsh domid db")).toBe("1");
});
