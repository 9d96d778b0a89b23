/** Restores and compares the replicas of mirrored volumes. */
import { setTimeout as delay } from "node:timers/promises";
import { volumeNameIn, writtenDisks } from "@berth/domain-xml";
import { formatBytes, formatCount } from "@berth/model";
import { differencesMax, differingBlocks } from "@berth/records/jobs/storage/replica-comparison";
import { replicaToRestore, undescribedReplicas } from "@berth/records/jobs/storage/replica-repair";
import { needsRepair } from "@berth/records/jobs/storage/volume-steps";
import { reasonOf } from "@berth/runtime/agent-error";
import { isPoolHost, type Pool } from "@berth/runtime/config/pool";
import { readResource, type Volumes } from "@berth/storage/volumes";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { statedDevices } from "../../jobs/policy-edits/hardware-edits.ts";
import { type PlannedTask, refusal, type TaskDependencies, type TaskOf } from "../shared/task-context.ts";
import { requireHosts } from "./volume-creation.ts";
import { evidenceOf } from "./volume-evidence.ts";
import { placeOf } from "./volume-guest.ts";

type Mirror = NonNullable<Volumes["mirror"]>;

interface Repair {
  readonly pool: Pool;
  readonly name: string;
  readonly host: string;
  /** What the repair takes from the volume group of `host`. */
  readonly bytes: number;
  readonly sentences: readonly string[];
  run(): Promise<void>;
}

const noVolumes = { version: 1, volumes: [] };

/** Restores each replica that can be restored. The job then fails if others need the operator. */
export async function repairReplicas(
  deps: TaskDependencies,
  guest: string,
  task: TaskOf<"repair-replicas">,
): Promise<PlannedTask> {
  const { pools, home } = deps;
  const own = task.pool === undefined ? volumesOf(deps, guest) : undefined;
  const chosen =
    task.pool === undefined ? [...pools.declared.values()].map(({ pool }) => pool) : [await pools.named(task.pool)];
  const [repairs, refusals]: [Repair[], string[]] = [[], []];
  for (const pool of chosen.filter((each) => isPoolHost(each, home.self))) {
    const volumes = pools.volumes(pool);
    const { mirror } = volumes;
    // Another pool's host may be away, which does not concern this guest.
    const isElsewhere = (name: string) => pools.declarationOf(readResource(name)?.pool ?? pool)?.pool !== pool;
    if (mirror === undefined || own?.every(isElsewhere)) continue;
    if (task.from !== undefined && task.pool !== undefined && !mirror.hosts.includes(task.from))
      throw refusal(`${task.from} is not a host of the pool ${task.pool}`);
    requireHosts(deps, pool);
    const surveys = await mirror.surveys().catch((error: unknown) => {
      throw refusal(`${reasonOf(error)}; both hosts must be up, and a new disk needs its volume group first`);
    });
    const names = [...new Set(surveys.flatMap(({ names }) => names))].filter((name) => own?.includes(name) !== false);
    const ownerOf = pools.ownerReader(volumes);
    const plan = async (name: string) => {
      const replicas = await mirror.replicas(name);
      const marks = replicas.flatMap(({ fleet }) => (fleet === undefined ? [] : { fleet }));
      if (!replicas.some(needsRepair) || (await ownerOf(name, marks)) !== "this-fleet") return;
      const repair = await planRepair(deps, { pool, name, mirror, replicas }, task.from).catch((error: unknown) => {
        refusals.push(`${name}: ${reasonOf(error)}`);
      });
      if (repair) repairs.push(repair);
    };
    await Promise.all(names.map(plan));
    for (const survey of surveys) {
      const there = repairs.filter((each) => each.pool === pool && each.host === survey.host && each.bytes > 0);
      const needed = there.reduce((sum, { bytes }) => sum + volumes.takenBytes({ bytes, usedBytes: bytes }, survey), 0);
      if (needed > survey.freeBytes)
        throw refusal(
          `the volume group on ${survey.host} has ${formatBytes(survey.freeBytes)} free, and needs ${formatBytes(needed)}`,
        );
    }
  }
  if (repairs.length === 0 && refusals.length > 0) throw refusal(refusals.sort().join("; "));
  repairs.sort((a, b) => a.name.localeCompare(b.name));
  const nothing =
    task.pool === undefined ? `${guest} lacks no replica in a DRBD pool.` : `The pool ${task.pool} lacks no replica.`;
  return {
    sentences: repairs.length === 0 ? [nothing] : repairs.flatMap(({ sentences }) => sentences),
    places: repairs.map((repair) => placeOf(deps, repair)),
    intent: noVolumes,
    async run({ signal, check, onProgress }) {
      for (const [index, repair] of repairs.entries()) {
        signal.throwIfAborted();
        check();
        await repair.run().catch((error: unknown) => refusals.push(`${repair.name}: ${reasonOf(error)}`));
        onProgress((index + 1) / repairs.length);
      }
      if (refusals.length > 0) throw refusal(`not every replica was restored: ${refusals.join("; ")}`);
    },
    results: () =>
      repairs.length === 0 ? [] : ["DRBD is filling the replicas now; `berth status` shows how far it is."],
  };
}

/** The volumes that the guest has run with, and those that policy gives it. */
function volumesOf({ startCheck, policy }: TaskDependencies, guest: string): readonly string[] {
  const disks = [
    ...(startCheck.recordOf(guest)?.disks ?? []),
    ...writtenDisks(statedDevices(policy.promises.get(guest))),
  ];
  return disks.flatMap(({ source }) => (source.type === "block" && volumeNameIn(source.place)) || []);
}

async function planRepair(
  deps: TaskDependencies,
  {
    pool,
    name,
    mirror,
    replicas,
  }: { pool: Pool; name: string; mirror: Mirror; replicas: Awaited<ReturnType<Mirror["replicas"]>> },
  from: string | undefined,
): Promise<Repair | undefined> {
  const undescribed = undescribedReplicas(replicas);
  const hosts = undescribed.map(({ host }) => host);
  if (hosts[0] !== undefined)
    return {
      pool,
      name,
      host: hosts[0],
      bytes: 0,
      sentences: [
        `The resource file of ${name} is written again on ${hosts.join(" and ")}, and the data there is attached.`,
      ],
      async run() {
        const described = replicas.find((each) => each.resource !== undefined)?.resource;
        const resource = described ?? (await mirror.recoverResource(name, hosts, undescribed[0]?.mark));
        for (const host of hosts) await mirror.restore(host, resource);
        const other = replicas.find((each) => !undescribed.includes(each) && needsRepair(each));
        if (other !== undefined) throw refusal(`repeat the command to restore its replica on ${other.host}`);
      },
    };
  const chosen = replicaToRestore(replicas, await evidenceOf(deps, name), from);
  const resource = chosen?.source.resource;
  if (chosen === undefined || resource === undefined) return undefined;
  const { target, source, standing } = chosen;
  return {
    pool,
    name,
    host: target.host,
    bytes: target.hasData ? 0 : resource.bytes,
    sentences: [
      `The replica of ${name} on ${target.host} is ${target.hasData ? "attached again" : "created anew"}, and filled from ${source.host}.`,
      ...(standing === "unrecorded" && source.host !== from
        ? [`No guest's record covers ${name}, so it keeps whatever ${source.host} had when the other replica was lost.`]
        : []),
    ],
    run: () => mirror.restore(target.host, resource),
  };
}

export async function verifyReplicas(deps: TaskDependencies, task: TaskOf<"verify-replicas">): Promise<PlannedTask> {
  const pool = await deps.pools.named(task.pool);
  const volumes = deps.pools.volumes(pool);
  const { mirror, capabilities } = volumes;
  if (mirror === undefined) throw refusal(`the pool ${task.pool} has no replicas`);
  requireHosts(deps, pool);
  const [listed, ownerOf] = [await volumes.list(), deps.pools.ownerReader(volumes)];
  // A volume without a resource file is another fleet's, or needs a repair.
  const isOwn = async (name: string) => readResource(name) !== undefined || (await ownerOf(name)) === "this-fleet";
  const own = await Promise.all(listed.map(isOwn));
  const names = listed.filter((_, index) => own[index]).toSorted();
  const sizeOf = (name: string) => readResource(name)?.bytes ?? 0;
  const totalBytes = names.reduce((sum, name) => sum + sizeOf(name), 0);
  const what = `${formatCount(names.length, "volume")} with ${formatBytes(totalBytes)}`;
  let busyBlocks = 0;
  return {
    sentences: [`Both hosts read ${what}. Guests keep running, and nothing is changed.`],
    intent: noVolumes,
    async run({ signal, onProgress, warn }) {
      let [doneBytes, problems] = [0, 0];
      const compare = async (name: string): Promise<string | undefined> => {
        const digests = async (offset: number, bytes: number) => {
          const why = mirror.whyNotInSync(name);
          if (why !== undefined) throw refusal(why);
          const pace = delay((1000 * bytes) / (capabilities.bytesPerSecond ?? Number.POSITIVE_INFINITY), undefined, {
            signal,
          });
          return (await Promise.all([mirror.digests(name, offset, bytes), pace]))[0];
        };
        const offsets = await promiseOf(
          differingBlocks(
            {
              digests: (offset, bytes) => taskOf(() => digests(offset, bytes)),
              onBusy: () => {
                busyBlocks += 1;
              },
              onProgress: (bytes) => onProgress((doneBytes + bytes) / totalBytes, "comparing"),
            },
            (readResource(name) ?? { bytes: 1 }).bytes,
          ),
        );
        const [blocks, more] = [
          offsets.map((offset) => offset / 2 ** 20).join(", "),
          offsets.length < differencesMax ? "" : ", and perhaps more",
        ];
        return offsets.length === 0 ? undefined : `The replicas of ${name} differ in the mebibytes ${blocks}${more}.`;
      };
      for (const name of names) {
        const problem = await compare(name).catch((error: unknown) => `${name} was not compared: ${reasonOf(error)}.`);
        signal.throwIfAborted();
        doneBytes += sizeOf(name);
        if (problem === undefined) continue;
        problems += 1;
        warn(problem);
      }
      if (problems > 0)
        throw refusal(
          `${problems} of ${formatCount(names.length, "volume")} could not be shown to be equal; see docs/drbd.md#compare-the-replicas`,
        );
    },
    results: () => [
      `The replicas of ${what} are equal${busyBlocks === 0 ? "" : `, except that ${busyBlocks} MiB could not be compared because guests kept writing there`}.`,
    ],
  };
}
