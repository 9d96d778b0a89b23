/** The commands that change a guest's hardware, its snapshots, and the pools. */
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { volumeName } from "../oracle/disks.ts";
import { type Disk, filesOf, type Terms } from "../oracle/model.ts";
import { foreignVolume } from "../site/share.ts";
import {
  type Context,
  hasIds,
  hasPlaceForDisks,
  isFile,
  isHeld,
  isPromised,
  runs,
  type Situation,
  type StepKind,
} from "./step.ts";

const termsOf = ({ model, guest }: Situation) => model.guest(guest).terms;
const snapshotsOf = ({ model, guest }: Situation) => model.guest(guest).snapshots;
const mayChange = (at: Situation) => !(isHeld(at) && runs(at)) && (!at.pool || at.model.pools.has(at.pool));
const ofGuest = { hasDryRun: true, applies: isPromised, isSensible: mayChange } as const;
const hasFreeTarget = (at: Situation) => isPromised(at) && !termsOf(at).disks.has("vdc");

const spares = ({ model }: Situation) =>
  model.spareDisks.filter(({ files }) => files.length > 0 && files.every((file) => model.images.has(file)));
/** `attach` takes no volume of Ceph or DRBD, and would not find the base of a layered disk. */
const isAttachable = (image: string) => isFile(image) && !image.includes("/layered-");
const newestSpare = (at: Situation) => spares(at).findLast(({ files }) => files.every(isAttachable))?.files[0] ?? "";
const inPool = ({ model, pool }: Situation, files: readonly string[]) =>
  files.findLast((file) => model.images.get(file)?.pool === pool);
/** A snapshot needs all disks to be files, or all to be on Ceph. */
function canSnapshot({ model, guest }: Situation): boolean {
  const images = filesOf(model.guest(guest));
  return images.every(isFile) || images.every((image) => image.startsWith("rbd:"));
}
/** Each growth asks for more than any earlier one. */
const grownMib = ({ model }: Situation) => 5 + model.growths;

function addDisk(at: Context, disk: Disk): void {
  const target = /as its disk (vd.)/.exec(at.plan)?.[1] ?? "none";
  if (termsOf(at).disks.has(target)) throw new Error(`${at.guest} already has a disk ${target}`);
  at.model.change(at.guest, { disks: new Map(termsOf(at).disks).set(target, disk) });
}

function attachNew(options: string): StepKind {
  return {
    ...ofGuest,
    line: `attach {guest} --disk 4M${options}`,
    topic: "disks",
    weight: 2,
    applies: (at) => hasFreeTarget(at) && (at.pool !== undefined || hasPlaceForDisks(at)),
    job: ({ guest, pool }) => ({ kind: "attach", guest, device: { kind: "disk", size_mib: 4, pool } }),
    effect: (at) => addDisk(at, { writes: new Set(), files: [] }),
  };
}

function device(kind: Terms["devices"][number], name: string): StepKind[] {
  const has = (at: Situation) => termsOf(at).devices.includes(kind);
  return [
    {
      ...ofGuest,
      line: `attach {guest} --${kind} ${name}`,
      weight: 0.5,
      applies: (at) => isPromised(at) && !has(at),
      job: ({ guest }) => ({ kind: "attach", guest, device: { kind, [kind === "cdrom" ? "path" : "name"]: name } }),
      effect: (at) => at.model.change(at.guest, { devices: [...termsOf(at).devices, kind] }),
    },
    {
      ...ofGuest,
      line: `detach {guest} --${kind} ${name} --yes`,
      topic: "attach",
      weight: 1.5,
      applies: (at) => isPromised(at) && has(at),
      job: ({ guest }) => ({ kind: "detach", guest, device: { kind, name } }),
      effect: (at) => at.model.change(at.guest, { devices: termsOf(at).devices.filter((each) => each !== kind) }),
    },
  ];
}

/** Only a spare volume may be deleted. The oracle reports the loss of any other. */
function deleteVolume(which: string, weight: number, find: (at: Situation) => string | undefined): StepKind {
  const nameOf = (at: Situation) => volumeName(find(at) ?? "");
  return {
    line: `pool delete-volume {pool} --yes (${which} volume)`,
    topic: "set --pool",
    ...(which === "spare" && { handlesData: true }),
    weight,
    hasDryRun: true,
    applies: (at) => at.model.busy.size === 0 && at.model.pools.has(at.pool) && find(at) !== undefined,
    mayRefuse: which === "spare" ? / uses it/ : /./,
    more: nameOf,
    job: (at) => ({ kind: "delete-volume", pool: at.pool, guest: nameOf(at) }),
    effect({ model, plan }) {
      const files = which === "spare" ? model.spareDisks.flatMap(({ files }) => files) : [];
      for (const file of files) if (plan.includes(volumeName(file))) model.deletable.add(file);
    },
  };
}

/** A revert or a merge replaces images. The guest's data shows whether it needed one of them. */
function allowReplacement({ model, guest }: Context): void {
  for (const { files } of model.guest(guest).terms.disks.values())
    for (const file of files.slice(0, -1)) model.deletable.add(file);
}

export const revertSnapshot: StepKind = {
  ...ofGuest,
  line: "snapshot revert {guest} {snapshot} --yes",
  handlesData: true,
  weight: 6,
  isSensible: (at) => mayChange(at) && snapshotsOf(at).has(at.snapshot),
  mayRefuse: /delete the later snapshots|no longer uses/,
  job: ({ guest, snapshot }) => ({ kind: "revert-snapshot", guest, name: snapshot }),
  effect(at) {
    const saved = snapshotsOf(at).get(at.snapshot);
    if (saved === undefined) throw new Error(`${at.guest} was reverted to a snapshot that it has never had`);
    for (const disk of termsOf(at).disks.values()) disk.writes = saved.get(disk) ?? disk.writes;
    at.model.guest(at.guest).mayRestart = true;
    allowReplacement(at);
  },
};

/** @param only the one disk that moves */
function moveToPool(only?: string): StepKind {
  const filesToMove = (at: Situation) =>
    only ? (termsOf(at).disks.get(only)?.files ?? []) : filesOf(at.model.guest(at.guest));
  const hasRunWithDisks = (at: Situation) =>
    [...termsOf(at).disks].every(
      ([target, { writes, isBorrowed }]) => target !== (only ?? target) || (writes.size > 0 && !isBorrowed),
    );
  return {
    ...ofGuest,
    line: `set {guest} --pool ${only ? `${only}=` : ""}{pool}`,
    topic: "set --pool",
    ...(only && { isOffered: hasIds }),
    handlesData: true,
    weight: only ? 1.5 : 3,
    applies: (at) => isPromised(at) && termsOf(at).disks.has(only ?? "vda"),
    isSensible: (at) =>
      mayChange(at) &&
      at.model.guest(at.guest).host !== undefined &&
      (runs(at) || hasRunWithDisks(at)) &&
      snapshotsOf(at).size === 0 &&
      !inPool(at, filesToMove(at)),
    job: ({ guest, pool }) => ({ kind: "set", guest, pool, ...(only && { targets: [only] }) }),
    effect(at) {
      const moved = [...termsOf(at).disks].filter(([target]) => at.plan.includes(`disk ${target} moves`));
      if (only === undefined) at.model.change(at.guest, { buildsDisk: false });
      for (const [target, disk] of moved) {
        if (target !== (only ?? target)) throw new Error(`${target} of ${at.guest} has moved too`);
        at.model.spareDisks.push({ ...disk });
        Object.assign(disk, { files: [], copiedFrom: undefined });
        const isInPool = async () => {
          const [top = ""] = at.site.runningCopy(at.guest)?.disks.get(target)?.files ?? [];
          return (await at.site.equipment.list()).get(top)?.pool === at.pool;
        };
        if (runs(at)) at.expect(`${target} of ${at.guest} is in the pool`, isInPool);
      }
    },
  };
}

/** A protected guest must refuse whatever would discard its state. The oracle reports any effect. */
const protectedGuest: StepKind = {
  line: "protect-and-discard {guest}",
  topic: "basic",
  uses: ["set", "delete", "restore", "snapshot revert"],
  isOffered: hasIds,
  handlesData: true,
  weight: 1,
  applies: (at) => isPromised(at) && at.model.isCalm && !isHeld(at),
  async procedure({ site, terminal, guest, report }) {
    await site.must(terminal, `set ${guest} --protect`);
    for (const line of [`delete ${guest} --disks`, `restore ${guest}`, `snapshot revert ${guest} one`]) {
      const { output } = await site.berth(terminal, `${line} --yes`);
      if (!output.includes("is protected")) report("wrong result", `\`berth ${line}\` has ignored the protection`);
    }
    return site.berth(terminal, `set ${guest} --no-protect`);
  },
};

export const diskSteps: readonly StepKind[] = [
  {
    ...ofGuest,
    line: "set {guest} --cpus {cpus}",
    weight: 1.5,
    isSensible: (at) => mayChange(at) && termsOf(at).cpus !== Number(at.cpus),
    job: ({ guest, cpus }) => ({ kind: "set", guest, cpus: Number(cpus) }),
    effect: ({ model, guest, cpus }) => model.change(guest, { cpus: Number(cpus) }),
  },
  {
    ...ofGuest,
    line: "set {guest} --disk (larger size)",
    weight: 1.5,
    more: (at) => `${grownMib(at)}M`,
    job: (at) => ({ kind: "set", guest: at.guest, disks: [{ size_mib: grownMib(at) }] }),
    effect(at) {
      const [top, mib] = [termsOf(at).disks.get("vda")?.files[0], /to (\d+)MiB/.exec(at.plan)?.[1]];
      at.model.growths++;
      if (top)
        at.expect(`${top} has ${mib} MiB`, async () => (await at.site.equipment.sizeOf(top)) === Number(mib) * 2 ** 20);
    },
  },
  moveToPool(),
  moveToPool("vdb"),
  {
    ...ofGuest,
    line: "set {guest} --note $(x)% --label all --priority 70",
    isOffered: hasIds,
    weight: 1.5,
    job: ({ guest }) => ({ kind: "set", guest, note: "$(x)%", labels: ["all"], priority: 70 }),
  },
  protectedGuest,
  attachNew(""),
  attachNew(" --pool {pool}"),
  {
    ...ofGuest,
    line: "attach {guest} --disk (spare image)",
    topic: "disks",
    handlesData: true,
    weight: 4,
    applies: (at) => hasFreeTarget(at) && at.model.busy.size === 0 && newestSpare(at) !== "",
    // After the rollback of a move or a restore, policy names the former image again, although the guest has left it.
    mayRefuse: / uses | is already the disk /,
    more: newestSpare,
    job(at) {
      const path = newestSpare(at);
      return { kind: "attach", guest: at.guest, device: { kind: "image", path, format: path.replace(/.*\./, "") } };
    },
    effect(at) {
      const index = at.model.spareDisks.findLastIndex(({ files: [top] }) => at.plan.includes(`gets ${top} `));
      for (const disk of at.model.spareDisks.splice(index, 1)) addDisk(at, Object.assign(disk, { isBorrowed: true }));
    },
  },
  {
    ...ofGuest,
    line: "detach {guest} --disk {target} --yes",
    topic: "disks",
    handlesData: true,
    weight: 5,
    isSensible: (at) => mayChange(at) && termsOf(at).disks.has(at.target),
    job: ({ guest, target }) => ({ kind: "detach", guest, device: { kind: "disk", name: target } }),
    effect(at) {
      const disks = new Map(termsOf(at).disks);
      const disk = disks.get(at.target);
      if (disk !== undefined) at.model.spareDisks.push(disk);
      disks.delete(at.target);
      at.model.change(at.guest, { disks });
    },
  },
  ...device("cdrom", `${nasPath}/tools.iso`),
  ...device("bridge", "br1"),
  {
    ...ofGuest,
    line: "snapshot create {guest} {snapshot}",
    handlesData: true,
    weight: 5,
    isSensible: (at) => canSnapshot(at) && !snapshotsOf(at).has(at.snapshot),
    job: ({ guest, snapshot }) => ({ kind: "create-snapshot", guest, name: snapshot }),
    effect(at) {
      at.model.guest(at.guest).hasDrifted = true;
      const [, host] = /only (\S+) knows the snapshot/.exec(at.plan) ?? [];
      if (host !== undefined) at.model.guest(at.guest).snapshotHost = host;
      const included = [...termsOf(at).disks].filter(([target]) => !at.plan.includes(`does not include ${target}`));
      snapshotsOf(at).set(at.snapshot, new Map(included.map(([, disk]) => [disk, disk.writes])));
    },
  },
  revertSnapshot,
  {
    ...ofGuest,
    line: "snapshot delete {guest} {snapshot} --yes",
    handlesData: true,
    weight: 4,
    isSensible: (at) => snapshotsOf(at).has(at.snapshot),
    mayRefuse: /uses too|attach it as/,
    job: ({ guest, snapshot }) => ({ kind: "delete-snapshot", guest, name: snapshot }),
    effect(at) {
      snapshotsOf(at).delete(at.snapshot);
      allowReplacement(at);
    },
  },
  deleteVolume("spare", 3, (at) =>
    inPool(
      at,
      spares(at).flatMap(({ files }) => (files.length === 1 ? files : [])),
    ),
  ),
  deleteVolume("used", 1, (at) => inPool(at, [...at.model.guests.values()].flatMap(filesOf))),
  deleteVolume("foreign", 0.7, () => foreignVolume),
  {
    line: "pool remove {pool}",
    weight: 0.7,
    isSensible: ({ model, pool }) => model.pools.has(pool),
    effect: ({ model, pool }) => model.pools.delete(pool),
  },
  {
    line: "pool add {pool} (its storage)",
    more: ({ site, pool }) => site.equipment.poolSource(pool),
    weight: 5,
    isRecovery: true,
    applies: ({ model, pool }) => !model.pools.has(pool),
    effect: ({ model, pool }) => model.pools.add(pool),
  },
  {
    line: "cancel-job",
    topic: "basic",
    uses: ["cancel"],
    weight: 10,
    applies: ({ model }) => model.busy.size > 0,
    async procedure({ site, terminal }) {
      const { jobs = [] } = await site.status(terminal);
      return site.berth(terminal, `cancel ${jobs[0]?.id ?? "00000000"}`);
    },
  },
];
