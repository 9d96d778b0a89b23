/**
 * `npm run bench -- --case first-write [--storage NAME ...] [--quick]` measures the time from a power cut to the
 * guest's first acknowledged write on another host. User-mode Linux is slow, so each storage type is compared with a
 * shared directory on the same kind of host.
 */
import { renderTable } from "../../packages/cli/src/output/table.ts";
import { unmet } from "../repo/setup/prerequisites.ts";
import { suites } from "../repo/setup/suites.ts";
import { drbd } from "../storage/scenarios/drbd-storage.ts";
import { labDirectory, lvm, nfs3, nfs4, nfs4Fenced, nfsLeaseSeconds } from "../storage/scenarios/lab-storages.ts";
import { ceph, nativeDirectory } from "../storage/scenarios/native-storages.ts";
import { diagnose, settle, timeFailover } from "../storage/scenarios/scenarios.ts";
import type { Storage } from "../storage/scenarios/testbed.ts";
import { isMet, renderTargets, type Target } from "./figures.ts";

interface Contender {
  readonly storage: Storage;
  readonly baseline: Storage;
  /** Limit on the median. A storage type without a limit is measured only if `--storage` names it. */
  readonly limit?: { readonly ratio: number } | { readonly seconds: number };
}

const contenders: readonly Contender[] = [
  { storage: ceph, baseline: nativeDirectory, limit: { ratio: 1.5 } },
  { storage: lvm, baseline: labDirectory, limit: { ratio: 1.5 } },
  { storage: drbd, baseline: labDirectory, limit: { ratio: 1.5 } },
  { storage: nfs4Fenced, baseline: labDirectory, limit: { ratio: 2 } },
  { storage: nfs4, baseline: labDirectory, limit: { seconds: nfsLeaseSeconds + 5 } },
  { storage: nfs3, baseline: labDirectory },
];

/** Returns whether every target was met. */
export async function benchFirstWrite(names: readonly string[], cuts: number): Promise<boolean> {
  const chosen = names.length === 0 ? contenders.filter(({ limit }) => limit) : names.map(contenderNamed);
  const problem = unmet(suites.storage?.needs ?? []);
  if (problem !== undefined) throw new Error(`${problem}: run npm run test:setup -- storage`);

  const times = new Map<Storage, readonly number[]>();
  for (const storage of new Set(chosen.flatMap(({ storage, baseline }) => [baseline, storage])))
    times.set(storage, await measure(storage, cuts));

  const median = (storage: Storage) => times.get(storage)?.toSorted((a, b) => a - b)[cuts >> 1] ?? Number.NaN;
  const ratio = ({ storage, baseline }: Contender) => median(storage) / median(baseline);
  const targets = chosen.flatMap((contender): Target[] => {
    const { storage, baseline, limit } = contender;
    if (limit === undefined) return [];
    const what = `first write on ${storage.name}`;
    if ("seconds" in limit) return [{ what, limit: limit.seconds, seen: median(storage), unit: "s" }];
    return [{ what, limit: limit.ratio, seen: ratio(contender), unit: `x ${baseline.name}` }];
  });
  const ratios = new Map(chosen.map((one) => [one.storage, `${ratio(one).toFixed(2)} x ${one.baseline.name}`]));
  const table = renderTable<Storage>(
    [
      { title: "STORAGE", cell: ({ name }) => name },
      { title: "MEDIAN", cell: (storage) => `${median(storage).toFixed(1)}s` },
      { title: "EACH CUT", cell: (storage) => (times.get(storage) ?? []).map((one) => one.toFixed(1)).join(" ") },
      { title: "RATIO", cell: (storage) => ratios.get(storage) ?? "-" },
    ],
    [...times.keys()],
    { wide: false, headers: true, paint: (_color, text) => text },
  );
  process.stdout.write(
    `${table}\n${renderTargets(targets)}\nProfile lan-guarded; the NFS lease is ${nfsLeaseSeconds} s.\n`,
  );
  return targets.every(isMet);
}

function contenderNamed(name: string): Contender {
  const found = contenders.find(({ storage }) => storage.name === name);
  if (found !== undefined) return found;
  throw new Error(`--storage is one of ${contenders.map(({ storage }) => storage.name).join(", ")}, not ${name}`);
}

/** Returns the failover time in seconds for each power cut. Throws if a cut damages the guest's data. */
async function measure(storage: Storage, cuts: number): Promise<number[]> {
  await using bed = await storage.start();
  const seconds: number[] = [];
  try {
    for (let cut = 0; cut < cuts; cut += 1) {
      const owner = await settle(bed);
      seconds.push((await timeFailover(bed, owner, (cut + 0.5) / cuts)) / 1_000);
      process.stderr.write(`${storage.name}: ${seconds.at(-1)?.toFixed(1)} s\n`);
      if (cut + 1 < cuts) await bed.powerOn(owner);
    }
  } catch (error) {
    process.stderr.write(`${await diagnose(bed)}\n`);
    throw error;
  }
  return seconds;
}
