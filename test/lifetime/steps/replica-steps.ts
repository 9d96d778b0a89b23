/** What happens to the disks and the link of DRBD pools, and the commands of `docs/drbd.md` that deal with it. */
import { until } from "../../support/until.ts";
import { poolNames, type ReplicaFault } from "../oracle/model.ts";
import { DrbdEquipment } from "../site/drbd-equipment.ts";
import { type Context, isPromised, type Situation, type StepKind } from "./step.ts";

export const drbdOf = ({ site }: Context) => (site.equipment instanceof DrbdEquipment ? site.equipment : undefined);

const isPoolHost = ({ model, host }: Situation) => !host || model.availableHypervisors.includes(host);
const mayDegrade = (at: Situation) => at.model.isCalm && at.model.guests.size > 0 && isPoolHost(at);
const has = (kind: ReplicaFault["kind"]) => (at: Situation) =>
  at.model.replicaFault?.kind === kind && at.model.replicaFault.host === at.host && isPoolHost(at);
const forEachPool = (script: string) => `for pool in ${poolNames.join(" ")}; do ${script}; done`;

function fault(
  line: string,
  kind: ReplicaFault["kind"],
  strike: (at: Context) => Promise<unknown> | undefined,
): StepKind {
  return {
    line,
    weight: 3,
    applies: mayDegrade,
    async procedure(at) {
      const isReported = async () =>
        (await at.site.status(at.terminal)).findings?.some(({ code }) => code === "ONE_REPLICA") === true;
      // The report of the previous fault lasts a little longer than that fault, and must not pass for this one's.
      await until("status reports no fault of a replica", async () => !(await isReported()), at.site.timeoutMs, 1_000);
      await strike(at);
      at.model.replicaFault = { kind, ...(at.host && { host: at.host }) };
      const hasVolumes = () =>
        [...at.model.guests.values()].some(
          ({ isUnpromised, terms }) =>
            !isUnpromised && [...terms.disks.values()].some(({ files }) => files[0]?.startsWith("/dev/drbd")),
        );
      at.expect(`status reports the ${kind}`, async () => !hasVolumes() || (await isReported()));
    },
  };
}

function recovery(
  line: string,
  kind: ReplicaFault["kind"],
  repair: (at: Context) => Promise<unknown> | undefined,
): StepKind {
  return {
    line,
    weight: 10,
    isRecovery: true,
    applies: (at) => has(kind)(at) && !at.model.fault,
    async procedure(at) {
      await repair(at);
      at.model.replicaFault = undefined;
    },
  };
}

/** The manual allows three commands. The second one here answers the question which replica is current. */
async function repairPools({ site, model, terminal }: Context): Promise<undefined> {
  const survivor = model.hypervisors.find((host) => host !== model.replicaFault?.host);
  for (const pool of poolNames) {
    const { code, output } = await site.berth(terminal, `pool repair ${pool}`);
    const from = output.includes("--from") ? ` --from ${survivor}` : "";
    if (code !== 0) await site.must(terminal, `pool repair ${pool}${from}`);
  }
  model.replicaFault = undefined;
}

async function replaceDisks(at: Context): Promise<undefined> {
  const { site, model, host } = at;
  const isReleased = async () => (await site.host(host).run(forEachPool("[ ! -e /dev/$pool ] || echo $pool"))) === "";
  await until(`${host} releases its dead disks`, isReleased, site.timeoutMs, 2_000);
  drbdOf(at)?.swapDisks(host);
  await drbdOf(at)?.setDisks(host, "working");
  await drbdOf(at)?.createGroups(host);
  model.replicaFault = { kind: "unrepaired", host };
}

const onPool = {
  weight: 1.5,
  applies: ({ model }: Situation) => model.replicaFault?.kind !== "unrepaired",
  isSensible: ({ model, pool }: Situation) => model.pools.has(pool),
};

const kinds: readonly StepKind[] = [
  // A paused resync stands for that of a large volume.
  fault("begin-resync {host}", "resync", ({ site, host }) =>
    site
      .host(host)
      .run("for name in $(drbdadm sh-resources); do drbdadm pause-sync $name; drbdadm invalidate $name; done"),
  ),
  recovery("finish-resync {host}", "resync", ({ site, host }) =>
    site.host(host).run("for name in $(drbdadm sh-resources); do drbdadm resume-sync $name || true; done"),
  ),
  fault("kill-disks {host}", "dead disk", (at) => drbdOf(at)?.setDisks(at.host, "dead")),
  {
    line: "replace-disks {host}",
    weight: 10,
    isRecovery: true,
    applies: (at) => has("dead disk")(at) && !at.model.fault,
    procedure: replaceDisks,
  },
  {
    line: "repair-pools",
    uses: ["pool repair"],
    weight: 20,
    isRecovery: true,
    applies: ({ model }) =>
      model.replicaFault?.kind === "unrepaired" && !model.fault && model.pools.size === poolNames.length,
    procedure: repairPools,
  },
  // The link is mended sooner than a disk is replaced, so it breaks more often.
  { ...fault("break-link", "broken link", (at) => drbdOf(at)?.setLink("broken")), weight: 9 },
  recovery("mend-link", "broken link", (at) => drbdOf(at)?.setLink("working")),
  {
    line: "fill-groups {host}",
    weight: 3,
    applies: mayDegrade,
    async procedure({ site, model, host }) {
      await site.host(host).run(forEachPool("lvcreate -y -an --zero n -l 100%FREE -n filler $pool"));
      model.fullGroups = host;
    },
  },
  {
    line: "free-groups {host}",
    weight: 12,
    isRecovery: true,
    applies: (at) => at.model.fullGroups === at.host && isPoolHost(at),
    async procedure({ site, model, host }) {
      await site.host(host).run(forEachPool("lvremove -y $pool/filler"));
      model.fullGroups = undefined;
    },
  },
  { ...onPool, line: "pool verify {pool}", job: ({ pool }) => ({ kind: "verify-replicas", pool }) },
  {
    ...onPool,
    line: "pool repair {guest}",
    applies: (at) => onPool.applies(at) && isPromised(at),
    isSensible: () => true,
    job: ({ guest }) => ({ kind: "repair-replicas", guest }),
  },
];

export const replicaSteps = kinds.map((kind): StepKind => ({ ...kind, isOffered: (model) => !model.hasShare }));
