/** Tests the Linux guest and its disk reader without Berth, because the tutorial test relies on both. */
import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { consoleLogOf, linuxGuestImage, virtInstallCommand } from "../../support/linux-guest/guest.ts";
import { inspectDisk, lostRecords, parseConsole } from "../../support/linux-guest/records.ts";
import { SystemdHost } from "../../support/systemd-host.ts";

it("the Linux guest boots from UEFI and keeps synced records across a crash, and the reader detects a stale or damaged disk", async () => {
  await using host = await SystemdHost.boot();
  const image = join(host.share, "guest.qcow2");
  copyFileSync(linuxGuestImage(), image);
  host.must(virtInstallCommand({ name: "guest", disk: "/share/guest.qcow2", firmware: "uefi" }));
  expect(host.must("virsh dumpxml guest")).toContain("<nvram");
  const synced = () => parseConsole(host.must(`cat ${consoleLogOf("guest")}`)).synced;
  await expect.poll(() => synced().length, { timeout: 240_000, interval: 500 }).toBeGreaterThan(10);
  host.must("virsh destroy guest");

  const { faults, records } = inspectDisk(image);
  expect(faults).toEqual([]);
  expect(lostRecords(synced(), records)).toEqual([]);

  copyFileSync(linuxGuestImage(), image);
  expect(lostRecords(synced(), inspectDisk(image).records)).toEqual(synced());

  // Partition 2 begins at 49 MiB. Keep its superblock and group descriptors, and wipe its bitmaps and inodes.
  execFileSync("qemu-io", ["-c", `write -P 0 ${49 * 1024 + 256}k 1M`, image]);
  expect(inspectDisk(image).faults.join()).toContain("e2fsck");
}, 600_000);
