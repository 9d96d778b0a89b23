/** No process may grow with a disk's data (`--case backup-memory`), or with the number of backups (`backup-count`). */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { until } from "../support/until.ts";
import { BackupBench, type Cost, patienceMs } from "./backup-site.ts";
import type { Target } from "./figures.ts";
import { markdown } from "./markdown.ts";
import { bySize, type Size } from "./size.ts";
import { peakMib } from "./usage.ts";

const processes = ["agent", "backup-writer", "qemu-img"];

export async function benchBackupMemory(size: Size): Promise<readonly Target[]> {
  const [smallMib, largeMib] = [bySize(size, 16, 256, 2048), bySize(size, 32, 2048, 20_480)];
  await using bench = await BackupBench.start({ small: [smallMib, smallMib], large: [largeMib, largeMib] });
  const peaksOf = async (guest: string) => {
    const costs: Cost[] = [await bench.backUp(guest)];
    for (const line of [`stop ${guest} --yes`, `start ${guest}`]) await bench.site.berth(line);
    costs.push(await bench.backUp(guest));
    await bench.site.berth(`stop ${guest} --yes`);
    // The machine then needs no room for two copies.
    await bench.sh(`rm ${bench.site.fleet.storage}/${guest}-0.qcow2`);
    costs.push(await bench.berth(`restore ${guest} --yes`));
    return processes.map((name) => Math.max(...costs.map(({ memoryMib }) => memoryMib.get(name) ?? 0)));
  };
  const [small, large] = [await peaksOf("small"), await peaksOf("large")];
  const rows = processes.map((name, at) => [name, ...[small, large].map((peaks) => (peaks[at] ?? 0).toFixed(1))]);
  process.stdout.write(markdown(["Peak MiB", `${smallMib} MiB`, `${largeMib} MiB`], rows));
  return [];
}

export async function benchBackupCount(size: Size): Promise<readonly Target[]> {
  await using bench = await BackupBench.start({ small: [32, 32] });
  await bench.backUp("small");
  const without = await afterRestart(bench, () => true);
  const [guests, days] = [bySize(size, 3, 50, 200), bySize(size, 5, 365, 365)];
  await bench.site.berth(`backup setup ${directoryOf(bench).inside} --keep-days 400`, bench.site.signer);
  addBackups(directoryOf(bench).outside, guests, days);
  const all = await afterRestart(bench, (count) => count >= guests);
  const rows = [
    ["The agent's peak, MiB", without.mib, all.mib] as const,
    ["CPU seconds of an increment", without.cpuSeconds, all.cpuSeconds] as const,
  ].map(([what, ...values]) => [what, ...values.map((value = 0) => value.toFixed(1))]);
  process.stdout.write(markdown(["", "Without other backups", "With them"], rows));
  return [
    {
      what: `an agent's memory with ${days} backups of ${guests} guests`,
      limit: 1.3,
      seen: all.mib / without.mib,
      unit: "x without",
    },
  ];
}

function directoryOf({ site }: BackupBench) {
  const parent = `${site.fleet.storage}/backup`;
  return { inside: "/run/nas/backup", outside: `${parent}/${readdirSync(parent)[0]}` };
}

/** Returns the agent's peak from its start until it has listed all guests' backups and made another one. */
async function afterRestart(bench: BackupBench, isComplete: (guests: number) => boolean) {
  const { site } = bench;
  await site.owner.restart("agent");
  const isListed = async () => isComplete((await site.agent(site.owner).backupList({})).items.length);
  await until("the backups are listed", () => isListed().catch(() => false), patienceMs, 1_000);
  await bench.backUp("small");
  const { cpuSeconds } = await bench.backUp("small");
  return { cpuSeconds, mib: peakMib(site.owner.daemon("agent").pid) };
}

/** Writes the manifests of other guests' verified backups, after the pattern of a real one. */
function addBackups(root: string, guests: number, days: number): void {
  const folder = `${root}/${readdirSync(root).find((name) => name.length === 36)}`;
  const pattern = JSON.parse(readFileSync(`${folder}/${readdirSync(folder).sort()[0]}/manifest.json`, "utf8"));
  for (let number = 0; number < guests; number++) {
    const uuid = `${String(number).padStart(8, "0")}-0000-4000-8000-000000000000`;
    const names: string[] = [];
    for (let serial = 1; serial <= days; serial++) {
      const createdMs = Date.now() - (days - serial) * 86_400_000;
      const name = `${new Date(createdMs).toISOString().replaceAll(/[-:]|\.\d+/g, "")}-00000000`;
      const parent = names.at(-1)?.startsWith(name.slice(0, 6)) ? names.at(-1) : undefined;
      names.push(name);
      const own = { guest: `g${number}`, uuid, guestId: `${uuid}.1`, series: names[0], serial, createdMs, parent };
      mkdirSync(`${root}/${uuid}/${name}`, { recursive: true });
      writeFileSync(`${root}/${uuid}/${name}/manifest.json`, JSON.stringify({ ...pattern, ...own }, null, 2));
      writeFileSync(`${root}/${uuid}/${name}/check.json`, JSON.stringify({ version: 1, atMs: Date.now() }));
    }
  }
}
