/**
 * `npm run bench -- --case backups` backs up and restores a running guest of a real fleet. qemu-img and borg do the
 * same work on the same host, with the same disk and target directory.
 */
import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { blockBytes, Site } from "../fleet/jobs/site.ts";
import { nasPath } from "../support/fleet/fleet-host.ts";
import { until } from "../support/until.ts";
import type { Target } from "./figures.ts";
import { markdown } from "./markdown.ts";
import { sum } from "./plateau.ts";
import { bySize, type Size } from "./size.ts";
import { cpuSecondsOf } from "./usage.ts";

interface Cost {
  readonly wallSeconds: number;
  /** Of every process on the guest's host, including QEMU and libvirtd. */
  readonly cpuSeconds: number;
  /** The largest resident memory of the host's agent. */
  readonly agentMib: number;
}

const disk = `${nasPath}/db-0.raw`;
const peers = `${nasPath}/peers`;
const clustersPerChange = 4;
const patienceMs = 1_800_000;

export async function benchBackups(size: Size): Promise<readonly Target[]> {
  const [mib, load] = [bySize(size, 32, 512, 4096), loadavg()[0]?.toFixed(1)];
  const command = { name: "db", line: "", achieves: {}, disks: ["raw"] } as const;
  await using site = await Site.start(
    ["db", "small"].map((guest) => ({ guest, command })),
    { isPinned: true },
  );
  const sh = (script: string) => site.owner.libvirtd.run("bash", "-eo", "pipefail", "-c", script);
  const berth = (line: string) => measure(site, () => site.berth(`${line} --timeout 30m`));
  // The script's parent is outside the host, whose processes therefore do not account for its time.
  const peer = async (script: string): Promise<Cost> => {
    let times = "";
    const cost = await measure(site, async () => {
      times = (await sh(`{ ${script}\n} >/dev/null; times`)).stdout;
    });
    const seconds = [...times.matchAll(/(\d+)m([\d.]+)s/g)].map(
      ([, minutes, rest]) => 60 * Number(minutes) + Number(rest),
    );
    return { ...cost, cpuSeconds: cost.cpuSeconds + sum(seconds) };
  };
  const backupsOf = async (guest: string) => (await site.agent().backupList({ guest })).items;
  // The agent verifies a guest's first backup at once, which must not slow the next measurement.
  const verified = (guest: string) =>
    until(
      "the first backup is verified",
      async () => (await backupsOf(guest))[0]?.state === "verified",
      patienceMs,
      500,
    );

  await site.berth("stop db --yes");
  // Base64 of random bytes compresses to three quarters.
  await sh(`mkdir ${peers}
    for part in $(seq ${Math.ceil(mib / 64)}); do openssl rand -base64 ${48 << 20}; done >${disk}
    truncate -s ${mib}M ${disk}; sync`);
  await site.berth("start db");
  await site.setUpBackups();
  const small = await berth("backup create small");
  await verified("small");

  const convert = await peer(
    `qemu-img convert -U -c -o compression_type=zstd -f raw -O qcow2 ${disk} ${peers}/full; sha256sum ${peers}/full`,
  );
  await sh("sync");
  const full = await berth("backup create db");
  await verified("db");
  await sh(`${borgSettings}; borg init -e none; ${borgBackup("first")}; sync`);

  const clusters = (mib * 2 ** 20) / blockBytes;
  const changes = Math.ceil(clusters / 100 / clustersPerChange);
  for (let index = 0; index < changes; index++)
    await site.write("db", 0, 1 + (index % 255), Math.floor((index * clusters) / changes), clustersPerChange);
  const borg = await peer(`${borgSettings}; ${borgBackup("second")}`);
  const increment = await berth("backup create db");
  const [first, second] = await backupsOf("db");
  const storedBytes = Number((await sh(`du -sb ${second?.path}`)).stdout.split("\t")[0]);

  await site.berth("stop db --yes");
  const convertBack = await peer(`sha256sum ${peers}/full; qemu-img convert -O raw ${peers}/full ${peers}/raw`);
  await sh(`rm ${peers}/raw; sync`);
  const restore = await berth(`restore db --backup ${first?.name} --yes`);

  const costs = {
    "`berth backup create`, full": full,
    "`qemu-img convert -c` and `sha256sum`": convert,
    "`berth backup create`, increment": increment,
    "`nbdcopy` into `borg create`, second archive": borg,
    "`berth restore`": restore,
    "`sha256sum` and `qemu-img convert`": convertBack,
    "`berth backup create`, 1 MiB": small,
  };
  const rows = Object.entries(costs).map(([what, { wallSeconds, cpuSeconds, agentMib }]) => [
    what,
    ...[wallSeconds, cpuSeconds, agentMib].map((value) => value.toFixed(1)),
  ]);
  process.stdout.write(markdown([`${mib} MiB`, "seconds", "CPU seconds", "agent, MiB"], rows));
  process.stdout.write(`One run each; load before ${load}.\n`);
  const ratio = (what: string, limit: number, seen: number, unit: string) => ({ what, limit, seen, unit });
  return [
    ratio("size of the increment", 1.2, storedBytes / (changes * clustersPerChange * blockBytes), "x changed"),
    ratio("CPU time of the increment", 1, increment.cpuSeconds / borg.cpuSeconds, "x borg"),
    ratio("time of the full backup", 1.5, full.wallSeconds / convert.wallSeconds, "x qemu-img"),
    ratio("time of the restore", 1.5, restore.wallSeconds / convertBack.wallSeconds, "x qemu-img"),
    ratio("the agent's memory", 1.1, Math.max(full.agentMib, increment.agentMib) / small.agentMib, "x a disk of 1 MiB"),
  ];
}

const borgSettings = `export BORG_REPO=${peers}/borg BORG_BASE_DIR=${peers}`;

/** Reads libvirt's pull-mode export, as Berth does. */
function borgBackup(archive: string): string {
  const [socket, scratch] = ["/var/lib/libvirt/qemu/borg.socket", "/var/lib/libvirt/qemu/borg.scratch"];
  return `echo "<domainbackup mode='pull'><server transport='unix' socket='${socket}'/>
      <disks><disk name='vda' type='file'><scratch file='${scratch}'/></disk></disks></domainbackup>" >${peers}/export.xml
    virsh backup-begin db ${peers}/export.xml
    nbdcopy 'nbd+unix:///vda?socket=${socket}' - | borg create -C zstd --chunker-params fixed,4194304 ::${archive} -
    virsh domjobabort db; while virsh backup-dumpxml db; do sleep 0.1; done`;
}

async function measure(site: Site, work: () => Promise<unknown>): Promise<Cost> {
  const status = `/proc/${site.owner.daemon("agent").pid}/status`;
  const residentMib = () => Number(/^VmRSS:\s*(\d+)/m.exec(readFileSync(status, "utf8"))?.[1]) / 1024;
  let agentMib = residentMib();
  const sampling = setInterval(() => (agentMib = Math.max(agentMib, residentMib())), 100);
  const [startMs, cpuBefore] = [performance.now(), cpuSecondsOf([site.owner])];
  await work().finally(() => clearInterval(sampling));
  const wallSeconds = (performance.now() - startMs) / 1_000;
  return { wallSeconds, cpuSeconds: cpuSecondsOf([site.owner]) - cpuBefore, agentMib };
}
