/**
 * Repairs that need the operator, and the reinstallation of a server.
 * @module-tag exclusive
 */
import { beforeAll, expect, it } from "vitest";
import { linear, linkedHosts, soon, useMirroredSite } from "./drbd-site.ts";
import { createImage, smallGuest } from "./manual.ts";

const site = useMirroredSite({ sdb: linear(1, 120) });
const { berth, failing, volume, stateOf, untilInSync } = site;

const volumesOnH1 = async () => (await site.sh("h1", "ls /dev/drbd/by-res")).split("\n");

beforeAll(async () => {
  await berth(`pool add main drbd:vg0 ${linkedHosts}`);
  await berth("set db --pool main");
  await berth("attach db --disk 4M");
});

it("a repair runs while the guest has a job that waits", async () => {
  const [growing, lost] = [await volume("db-hda"), await volume("db-vda")];
  await site.sh("h2", `drbdadm pause-sync ${growing}; drbdadm invalidate ${growing}; drbdadm detach ${lost}`);
  expect(await failing("set db --disk hda=12M --timeout 1s")).toMatch(/waits: .*not in sync/);
  expect(await berth("pool repair db")).toContain(`${lost} on h2 is attached again`);
  await untilInSync(lost);
  expect(await site.job("waiting")).toContain("set db");
  await site.sh("h2", `drbdadm resume-sync ${growing}`);
  await expect.poll(() => site.ask("get jobs"), soon).not.toMatch(/waiting|running/);
  expect(await site.sh("h2", `blockdev --getsize64 /dev/vg0/${growing}`)).toBe(String(12 << 20));
});

it("a replica with data that no record covers is overwritten only with --from", async () => {
  const name = await volume("db-vda");
  await site.detach();
  await site.sh("h2", `drbdadm detach ${name}`);
  await site.sh(
    "h1",
    `drbdadm primary ${name}; echo later | dd of=/dev/drbd/by-res/${name}/0 conv=fsync
    udevadm settle; drbdadm secondary ${name}`,
  );
  for (const option of ["", "--from h2"])
    expect(await failing(`pool repair main ${option}`)).toContain("add --from h1");
  expect(await stateOf("h1", name)).toContain("UpToDate/Diskless");
  await berth("pool repair main --from h1");
  await untilInSync(name);
  expect(await site.sh("h2", `dd if=/dev/vg0/${name} bs=512 count=1 iflag=direct | head -c 5`)).toBe("later");
});

it("a reinstalled host gets every replica back, also that of a stopped guest", async () => {
  await site.sh(
    "h1",
    `cd /run; ${createImage}
    berth new idle --pool main --host h1 --image debian.qcow2 --ssh-key key.pub --bridge br0 --push ${smallGuest}`,
  );
  await expect.poll(() => site.sh("h1", "virsh domstate idle"), soon).toBe("running");
  await berth("stop idle --yes");
  await site.bed.powerCut("h2");
  site.wipe("h2");
  await site.bed.powerOn("h2");

  await site.join("h2");
  await site.sh("h2", "vgcreate vg0 /dev/mapper/sdb");
  await expect.poll(() => site.ask("status"), soon).toContain("3 of 3 voters");
  const output = await berth("pool repair main");
  const names = await volumesOnH1();
  expect(names).toHaveLength(3);
  for (const name of names) {
    expect(output).toContain(`${name} on h2 is created anew`);
    await untilInSync(name);
  }
});
