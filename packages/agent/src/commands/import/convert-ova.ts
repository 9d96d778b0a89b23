/** Fills new volumes with the converted disks of an OVA. */
import { newElement, volumeName, withChild, writeInline } from "@berth/domain-xml";
import { formatBytes } from "@berth/model";
import { type imageFiles, withToolSupervisor } from "@berth/storage";
import {
  convertDisks,
  type Ova,
  readOva,
  removeConversion,
  requireConverter,
  requireUnchanged,
  verifyChecksums,
} from "@berth/storage/ova";
import { guestLimits } from "../../converge/new-guest-schema.ts";
import type { TaskPlan } from "../../guests/guest-calls.ts";
import { requireSpace, withinReserve } from "../shared/free-space.ts";
import { macAddress } from "../shared/interface-fields.ts";
import { type PlannedTask, refusal, type TaskOf, type TaskSubject } from "../shared/task-context.ts";
import {
  copyInto,
  createAndFill,
  hostsSentence,
  type NewVolume,
  requireRoom,
  seal,
} from "../volumes/volume-creation.ts";
import { diskOf, placeOf, type RunningTask } from "../volumes/volume-guest.ts";
import { conversionDirectory } from "./conversion-directories.ts";

/** For the appliance of libguestfs, and for what a conversion writes. */
const workBytes = 2 * 2 ** 30;
/** As many as vSphere allows. */
const nicsMax = 10;

export async function convertOva(subject: TaskSubject, task: TaskOf<"convert-ova">): Promise<PlannedTask> {
  const [{ deps, guest }, { path, id, stamp }] = [subject, task];
  const ova = await readOva(path);
  if (stamp !== undefined && stamp !== ova.stamp) await requireUnchanged({ path, stamp });
  const hardware = checkedHardware(ova);
  await requireConverter(deps.home.self);
  const pool = await deps.pools.named(task.pool);
  const volumes = ova.disks.map(({ bytes, usedBytes }, index): NewVolume => {
    const target = `vd${String.fromCharCode(97 + index)}`;
    return { pool, target, name: volumeName(guest, target, id), bytes, usedBytes, owner: { guest, uuid: id, id } };
  });
  await requireRoom(deps, volumes);
  await requireSpace(deps.home.stateDir, workBytes);
  const unlisted = ova.disks.flatMap(({ file, checksum }) => (checksum === undefined ? file : [])).join(", ");
  const targetOf = ({ target }: NewVolume) => newElement("target", { dev: target, bus: "virtio" });
  return {
    sentences: [
      ...volumes.map(
        (volume, index) =>
          `The disk ${ova.disks[index]?.file} is converted to ${placeOf(deps, volume)}, with ${formatBytes(volume.bytes)}.`,
      ),
      ...(unlisted === "" ? [] : [`warning: The OVA has no checksum of ${unlisted}, so damage may go unnoticed.`]),
      ...hostsSentence(deps, guest, pool),
    ],
    places: volumes.map((volume) => placeOf(deps, volume)),
    imported: {
      ...hardware,
      stamp: ova.stamp,
      disks: volumes.map((volume) => writeInline(withChild(diskOf(deps, volume), targetOf(volume)))),
    },
    intent: { version: 1, volumes },
    run: (control) => run({ ...subject, ...control }, ova, volumes),
  };
}

async function run(job: RunningTask, ova: Ova, volumes: readonly NewVolume[]): Promise<void> {
  const { stateDir } = job.deps.home;
  const directory = conversionDirectory(stateDir, job.jobId);
  await verifyChecksums(ova, (fraction) => job.onProgress(fraction, "verifying"), job.signal);
  await requireUnchanged(ova);
  job.onProgress(0, "converting");
  try {
    const disks = await withinReserve(new Set([stateDir]), job.signal, (signal) =>
      convertDisks(ova, { directory, stateDir, signal, warn: job.warn }),
    );
    await createAndFill(job, volumes, async (filling) => {
      for (const [index, volume] of volumes.entries()) {
        const onProgress = (fraction: number) => filling.onProgress((index + fraction) / volumes.length);
        await copyInto({ ...filling, onProgress }, disks[index] as imageFiles.ImageFile, volume);
      }
    });
  } finally {
    // The host may have lost its turn, so that another one recovers the job.
    await withToolSupervisor(undefined, () => removeConversion(directory));
  }
  // The checksums say nothing about a file that was changed during the copy.
  await requireUnchanged(ova);
  for (const volume of volumes) await seal(job, volume, false);
}

function checkedHardware(ova: Ova): Omit<NonNullable<TaskPlan["imported"]>, "stamp" | "disks"> {
  const { path, cpus, memoryMib, isUefi, nics, disks } = ova;
  const { cpusMax, memoryMibMin, mibMax } = guestLimits;
  const unusable = (what: string) => refusal(`${path} states ${what}; correct that in VMware, and export it again`);
  const require = (value: number, min: number, max: number, what: string) => {
    if (!Number.isInteger(value) || value < min || value > max)
      throw unusable(`${Number.isNaN(value) ? "no number of" : value} ${what}, but a guest has from ${min} to ${max}`);
  };
  require(cpus, 1, cpusMax, "CPUs");
  require(memoryMib, memoryMibMin, mibMax, "MiB of memory");
  require(nics.length, 0, nicsMax, "interfaces");
  for (const { bytes } of disks) require(Math.ceil(bytes / 2 ** 20), 1, mibMax, "MiB on a disk");
  const checked = nics.map(({ mac, network }) => {
    const { data, error } = macAddress.optional().safeParse(mac?.replaceAll("-", ":"));
    if (error !== undefined) throw unusable(`the address ${mac}, which ${error.issues[0]?.message}`);
    return { mac: data, network };
  });
  const twin = checked.find(({ mac }, index) => mac && checked.findIndex((each) => each.mac === mac) < index);
  if (twin !== undefined) throw unusable(`the address ${twin.mac} twice`);
  return { cpus, memoryMib, isUefi, nics: checked };
}
