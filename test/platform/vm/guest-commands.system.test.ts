/**
 * The commands for guests and another tool's backups, on stock Debian with AppArmor enforcing. To run only this
 * file: `npm run test:extended -- vm guest-commands`.
 */

import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { testBackedUpCommands } from "../../support/backed-up-commands.ts";
import { installBackupTool } from "../../support/backup-tool.ts";
import { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";

const hourMs = 3_600_000;
const patience = { timeout: hourMs / 4, interval: 5_000 };
vi.setConfig({ testTimeout: hourMs });

let lab: Lab | undefined;
let host: Machine;

const sh = async (script: string) => (await host.must(`set -e; export HOME=/root; cd /srv/guests; ${script}`)).trim();

async function runs(guest: string): Promise<void> {
  await vi.waitFor(() => sh(`test -e /run/libvirt/qemu/${guest}.pid`), patience);
  await vi.waitFor(async () => expect(await sh(`berth get guests ${guest}`)).toMatch(/ h1 +running/), patience);
  expect(await sh(`cat /proc/$(cat /run/libvirt/qemu/${guest}.pid)/attr/current`)).toMatch(/^libvirt-.*\(enforce\)$/);
}

beforeAll(async () => {
  lab = new Lab({ guests: [] });
  host = await lab.machine("h1", { memoryMib: 3072 });
  await host.must(`set -e; mkdir /srv/guests /srv/backup
    # KVM does not work on an emulated CPU.
    udevadm settle; modprobe -r kvm_amd
    dpkg -i /var/tmp/berth.deb
    printf 'volume_dir: /srv/guests\\nshutdown_timeout: 1\\n' > /etc/berth/conf.d/test.yaml
    berth fleet init --profile wan
    ${installBackupTool}`);
}, hourMs);

afterAll(() => lab?.close(), 30_000);

// A backup takes minutes here. These are a full one, an incremental one, one of overlays, and one by backup-begin.
const backupsAfter = /^(attach of a new disk|an internal snapshot|an external snapshot|clone)$/;

testBackedUpCommands(
  {
    sh,
    berth: (line) => sh(`berth ${line}`),
    runs,
    recipe: "backup-guests /srv/backup 0",
    hasAppArmor: true,
    backupDirectory: "/srv/backup",
    volumeDirectory: "/srv/guests",
    patience,
  },
  backupsAfter,
);

test("Berth clones, backs up and restores a guest that AppArmor confines", async () => {
  const diskOf = (guest: string) =>
    sh(`qemu-img convert -U -O raw $(virsh domblklist ${guest} | awk '/ vda/ { print $2 }') /run/copy
      md5sum < /run/copy`);
  await sh(`perl -e 'print pack("H*", "faf455aa") x 2**18' > ledger.raw; qemu-img convert -O qcow2 ledger.raw base.qcow2
    echo secret > password; ip link add ledger0 type bridge; mkdir /srv/backup/own
    berth new ledger --image $PWD/base.qcow2 --password-file password --memory 128M --cpus 1 --disk 2M --bridge ledger0 --push
    berth backup setup /srv/backup/own --key-file /root/recovery.key`);
  await runs("ledger");
  const before = await diskOf("ledger");
  await sh("berth backup create ledger");
  expect(await sh("berth backup create ledger")).toContain("It has read 64KiB");
  expect(await sh("berth backup test ledger --wait 2s")).toContain("Its screen is in");
  await sh("berth clone ledger twin; berth stop ledger --yes; berth backup create ledger");
  expect(await sh("berth backup list ledger")).toMatch(/ full .* incremental /s);
  await sh("berth restore ledger --yes; berth start ledger");
  await runs("ledger");
  expect(await sh("virsh domblklist ledger")).toContain("berth-ledger-vda-");
  expect([await diskOf("ledger"), await diskOf("twin")]).toEqual([before, before]);
});

test("AppArmor has denied no access to a disk or a backup", async () => {
  expect(await sh("cat /proc/$(cat /run/libvirtd.pid)/attr/current")).toBe("libvirtd (enforce)");
  const records = (await sh("journalctl -b -o cat --grep apparmor=")).split("\n");
  // After a backup job, libvirt withdraws the access to all its files before QEMU has reopened the last ones read-only.
  // The steps above have compared their contents.
  const afterBackup =
    /name="(\/var\/tmp\/backup-guests\.|\/srv\/backup\/vd|[^"]*\/copy[^"]*\.berth-).* denied_mask="r"/;
  // When an export ends, libvirt likewise withdraws the access to all scratch files once QEMU has closed the first.
  // QEMU then cannot unlock the next one, and closes it anyway. An earlier denial would have failed the copy.
  const afterExport = /operation="file_lock" .* name="[^"]*\/berth-scratch-[^"]*\.vd[b-z]" .* denied_mask="k"/;
  const relevant = records.filter((record) => !afterBackup.test(record) && !afterExport.test(record));
  expect(relevant.filter((record) => /DENIED.* name="[^"]*(\/srv\/|backup|berth)/.test(record))).toEqual([]);
});
