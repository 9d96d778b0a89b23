/**
 * `npm run bench -- --case backups` backs up and restores a running guest of a real fleet. borg, restic, virtnbdbackup
 * and release 0.5.0 do the same work, with the same data and the same kind of storage.
 */
import { loadavg } from "node:os";
import { nasPath } from "../support/fleet/fleet-host.ts";
import { installReleasedCheckout, releases } from "../support/released-checkout.ts";
import { BackupBench, type Cost } from "./backup-site.ts";
import type { Target } from "./figures.ts";
import { markdown } from "./markdown.ts";
import { bySize, type Size } from "./size.ts";

const peers = `${nasPath}/peers`;
const settings = `export BORG_REPO=${peers}/borg BORG_BASE_DIR=${peers} RESTIC_REPOSITORY=${peers}/restic RESTIC_PASSWORD=none RESTIC_CACHE_DIR=${peers}/cache`;
const borg = (archive: string) => fromExport(`borg create -C zstd --chunker-params fixed,4194304 ::${archive} -`);
const restic = fromExport("restic backup --stdin");
const virtnbdbackup = (level: string) =>
  `virtnbdbackup --noprogress --domain db --level ${level} --output ${peers}/virtnbd --socketfile /var/lib/libvirt/qemu/peer.socket 2>&1`;

export async function benchBackups(size: Size): Promise<readonly Target[]> {
  const [mib, load] = [bySize(size, 32, 512, 4096), loadavg()[0]?.toFixed(1)];
  const [own, earlier] = [await measureOwn(mib), await measureRelease(mib)];
  const { full, increment, scan, restore, small, sparse, verification, others } = own;
  const costs = {
    "Full backup": full,
    "Full backup, release 0.5.0": earlier.full,
    Increment: increment,
    ...Object.fromEntries(Object.entries(others).map(([name, cost]) => [`Increment, ${name}`, cost])),
    "Increment after a restart": scan,
    "Increment of 32 MiB on 4 GiB": small,
    "Increment of 32 MiB on 2 TiB": sparse,
    "Verification of the full backup": verification,
    Restore: restore,
    "Restore, release 0.5.0": earlier.restore,
  };
  const rows = Object.entries(costs).map(([what, cost]) => [
    what,
    ...[cost.wallSeconds, cost.cpuSeconds, cost.storageSeconds, cost.qemuSeconds].map((each) => each.toFixed(2)),
  ]);
  process.stdout.write(markdown([`${mib} MiB`, "seconds", "CPU seconds", "of which storage", "QEMU"], rows));
  process.stdout.write(`One run each; load before ${load}.\n`);
  const ratio = (what: string, limit: number, seen: number, unit: string) => ({ what, limit, seen, unit });
  const cpu = (what: string, limit: number, cost: Cost, peer: Cost, name: string) =>
    ratio(`CPU time of ${what}`, limit, cost.cpuSeconds / peer.cpuSeconds, `x ${name}`);
  const [, amount, unit = ""] = /It has read ([\d.]+)(\w)/.exec(increment.output) ?? [];
  return [
    cpu("the increment", 0.25, increment, others.borg, "borg"),
    cpu("the increment", 0.15, increment, others.restic, "restic"),
    cpu("the increment", 1.5, increment, others.virtnbdbackup, "virtnbdbackup"),
    ratio("bytes read for it", 1.1, (Number(amount) * 1024 ** "BKMG".indexOf(unit)) / own.changedBytes, "x changed"),
    ratio("bytes stored for it", 0.15, increment.bytes / own.borgBytes, "x borg"),
    cpu("the increment after a restart", 0.7, scan, others.borg, "borg"),
    ratio("time of the full backup", 0.6, full.wallSeconds / earlier.full.wallSeconds, "x 0.5.0"),
    cpu("the restore", 0.7, restore, earlier.restore, "0.5.0"),
    cpu("the increment of 2 TiB", 2, sparse, small, "4 GiB"),
  ];
}

async function measureOwn(mib: number) {
  await using bench = await BackupBench.start({ db: [mib, mib], small: [4096, 32], sparse: [2 << 20, 32] });
  const incrementOf = async (guest: string) => {
    await bench.backUp(guest);
    await bench.change(guest, 32);
    return bench.backUp(guest);
  };
  const [small, sparse] = [await incrementOf("small"), await incrementOf("sparse")];
  const full = await bench.backUp("db");
  const verification = await bench.berth("backup verify db");
  await bench.peer(
    `mkdir ${peers}; ${settings}; borg init -e none; restic init; ${borg("first")}; ${restic}; ${virtnbdbackup("full")}`,
  );
  const changedBytes = await bench.change("db", mib);
  const stored = async () => Number.parseInt(await bench.sh(`du -sb ${peers}/borg`), 10);
  const before = await stored();
  const increment = await bench.backUp("db");
  const others = {
    virtnbdbackup: await bench.peer(virtnbdbackup("inc")),
    borg: await bench.peer(`${settings}; ${borg("second")}`),
    restic: await bench.peer(`${settings}; ${restic}`),
  };
  const borgBytes = (await stored()) - before;
  await bench.sh(`rm -r ${peers}`);
  // A guest loses its bitmap with its process, as in a failover.
  for (const line of ["stop db --yes", "start db"]) await bench.site.berth(line);
  await bench.change("db", mib);
  const scan = await bench.backUp("db");
  const restore = await restoreOf(bench, full.name);
  return { full, increment, scan, restore, small, sparse, verification, others, changedBytes, borgBytes };
}

async function measureRelease(mib: number) {
  await using bench = await BackupBench.start({ db: [mib, mib] }, installReleasedCheckout(releases.latest));
  const full = await bench.backUp("db");
  return { full, restore: await restoreOf(bench, full.name) };
}

async function restoreOf(bench: BackupBench, backup: string): Promise<Cost> {
  await bench.site.berth("stop db --yes");
  return bench.berth(`restore db --backup ${backup} --yes`);
}

/** Gives a tool the disk from libvirt's pull-mode export, as Berth reads it. */
function fromExport(tool: string): string {
  const [socket, scratch] = ["/var/lib/libvirt/qemu/peer.socket", "/var/lib/libvirt/qemu/peer.scratch"];
  return `echo "<domainbackup mode='pull'><server transport='unix' socket='${socket}'/>
      <disks><disk name='vda' type='file'><scratch file='${scratch}'/></disk></disks></domainbackup>" >${peers}/export.xml
    virsh backup-begin db ${peers}/export.xml
    nbdcopy 'nbd+unix:///vda?socket=${socket}' - | ${tool}
    virsh domjobabort db; while virsh backup-dumpxml db; do sleep 0.1; done`;
}
