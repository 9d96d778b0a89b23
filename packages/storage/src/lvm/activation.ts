import { AgentError } from "@berth/runtime/agent-error";
import type { Acquisition, DiskLocation, StorageHost } from "../backend.ts";
import { type BlockDevice, type LogicalVolume, readBlockDevice } from "../block-device.ts";
import { probeDevices } from "../device-probe.ts";
import { type RunTool, ToolError } from "../run-tool.ts";
import { configWithoutGuests, lvmTool } from "./device-filter.ts";
import { guestDevices, kernelNode } from "./guest-devices.ts";
import { listedGroups, listVolumes } from "./volume-listing.ts";
import { mapperPathOf } from "./volume-path.ts";

export async function activateIfInactive({ device }: DiskLocation, { run }: StorageHost): Promise<void> {
  if (device?.volume?.isActive === false) await change(device.volume, ["--activate=y", "--ignoreactivationskip"], run);
}

export async function activateShared({ device }: DiskLocation, { run, purpose, warn }: Acquisition): Promise<void> {
  const volume = device?.volume;
  if (volume === undefined) return;
  // List the volumes again, because a snapshot may have been created only seconds ago.
  const failure = purpose === "migration" ? await listVolumes() : undefined;
  if (failure !== undefined) throw new AgentError("OPERATION_FAILED", `its layout cannot be checked: ${failure}`);
  const group = listedGroups().get(volume.group);
  const { layout, type } = group?.volumes.get(volume.name) ?? { layout: volume.layout, type: "unknown" };
  const refuse = (why: string) =>
    new AgentError("REFUSED", `${volume.group}/${volume.name} is not used here: it is of type ${type}, ${why}`);
  // If the pool is already active, the start check has found that no other host wrote to it.
  const hasPool = volume.isActive && volume.layout === "pooled";
  if (layout === "pooled" && !hasPool && group?.usesLockd !== true)
    throw refuse("and another host may be using its pool or origin; use a linear volume");
  if (layout !== "plain" && purpose === "migration")
    throw refuse("which is corrupted if two hosts have it active; use a linear volume without snapshots");
  if (hasPool && group?.usesLockd !== true)
    warn(
      `${volume.group}/${volume.pool} is on shared storage, and is corrupted if another host uses it too: keep all its guests on one host, or use linear volumes`,
    );
  if (hasPool) return;
  // The kernel keeps the mapping that it loaded, and another host may have resized or moved the volume since.
  if (volume.isActive) return change(volume, ["--refresh"], run);
  // Under lvmlockd a migration needs a shared lock on both hosts. The guest's claim keeps a second writer out.
  const mode = group?.usesLockd === true && layout === "plain" ? "sy" : "y";
  await change(volume, [`--activate=${mode}`, "--ignoreactivationskip"], run);
}

/** A pooled volume stays active, because the operator activated it and Berth would not activate it again. */
export async function deactivateShared(acquired: DiskLocation, { run }: StorageHost): Promise<void> {
  const device = activeDevice(acquired);
  const volume = device?.volume;
  if (volume === undefined || volume.layout === "pooled") return;
  await change(volume, ["--activate=n"], run);
  // Refresh an outdated listing, because only the listing identifies an inactive volume.
  if (listedGroups().get(volume.group)?.volumes.get(volume.name)?.id !== device?.id) void listVolumes();
}

export function activeDevice({ device }: DiskLocation): BlockDevice | undefined {
  return device?.volume && readBlockDevice(mapperPathOf(device.volume));
}

interface Batch {
  readonly volumes: LogicalVolume[];
  readonly done: Promise<void>;
}

/** The agent may not write to /etc/lvm, and changes no metadata. */
const noBackup = "backup/backup=0 backup/archive=0";

const pendingBatches = new Map<string, Batch>();
const running = new Map<string, Promise<unknown>>();

/** Concurrent identical changes within a volume group, as after a host failure, are batched into one call. */
async function change(volume: LogicalVolume, options: readonly string[], run: RunTool): Promise<void> {
  const key = [volume.group, ...options].join(" ");
  const batch = pendingBatches.get(key) ?? newBatch(key, options, run);
  batch.volumes.push(volume);
  try {
    await batch.done;
  } catch (error) {
    if (!(error instanceof ToolError) || typeof error.exit !== "number") throw error;
    // Retry this volume alone: the error may be another volume's, the group's disks may have changed, or LVM may
    // predate --devices (2.03.12).
    await lvchange([volume], [...options, ...(await configWithoutGuests(noBackup))], run);
  }
}

function newBatch(key: string, options: readonly string[], run: RunTool): Batch {
  const volumes: LogicalVolume[] = [];
  const done = Promise.resolve(running.get(key)).then(async () => {
    pendingBatches.delete(key);
    // Without `--devices`, LVM reads every disk of the host, and any hanging disk would keep these guests off too.
    const listed = listedGroups().get(volumes[0]?.group ?? "")?.physical ?? [];
    const known = new Set([...listed, ...volumes.flatMap(({ physical }) => physical)]);
    // LVM applies no filter to `--devices`, and udev may have activated a guest's own volume under this name.
    const hidden = await guestDevices();
    const disks = [...known].filter((disk) => !hidden.has(kernelNode(disk)));
    if (disks.length === 0 && known.size > 0)
      throw new AgentError(
        "REFUSED",
        `the only volume group ${volumes[0]?.group} here is inside a guest's disk; attach the host's own`,
      );
    // Probe first, because an lvchange that is blocked on a disk cannot be killed, and each retry would add another.
    const state = await probeDevices(disks);
    if (state.is === "hangs") {
      // Refresh the listing for the next attempt, because the disk may return under another name.
      void listVolumes();
      throw new AgentError("OPERATION_FAILED", state.why);
    }
    await lvchange(volumes, [...options, `--devices=${disks.join(",")}`, `--config=${noBackup}`], run);
  });
  const batch = { volumes, done };
  pendingBatches.set(key, batch);
  running.set(key, Promise.allSettled([done]));
  return batch;
}

async function lvchange(volumes: readonly LogicalVolume[], options: readonly string[], run: RunTool): Promise<void> {
  const names = new Set(volumes.map(({ group, name }) => `${group}/${name}`));
  await run(["lvchange", ...options, ...names], { ...lvmTool, timeoutMs: 30_000 });
}
