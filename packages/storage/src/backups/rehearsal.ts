/** Does at the set-up what each night will do, so that unfit storage is refused while an operator is there. */

import { randomUUID } from "node:crypto";
import type { Backup } from "@berth/records/backups/catalog";
import { AgentError } from "@berth/runtime/agent-error";
import { classifyDisk, diskHost } from "../classify.ts";
import { missingMountAbove } from "../missing-mount.ts";
import { runTool } from "../run-tool.ts";
import type { StorageUser } from "../storage-user.ts";
import type { BackupDirectory } from "./backup-directory.ts";
import { BackupImages } from "./backup-images.ts";
import { serveImage } from "./image-server.ts";
import { exportBytes, type NbdAddress } from "./writer/nbd-client.ts";

const rehearsalMs = 120_000;

/** Makes a full backup and an increment of a small file, in a folder that no catalog lists, and deletes both. */
export async function rehearseBackup(
  directory: BackupDirectory,
  { withImages }: { withImages: boolean },
): Promise<void> {
  const [uuid, signal] = [`rehearsal.${randomUUID().slice(0, 8)}`, AbortSignal.timeout(rehearsalMs)];
  const folders = ["full", "increment"].map((name) => ({ uuid, name }));
  const base: Backup[] = [];
  try {
    for (const folder of folders) {
      await directory.create(folder, signal);
      await directory.write(`${uuid}/${folder.name}/disk`, folder.name.repeat(512), signal);
      if (!withImages) continue;
      const images = new BackupImages(directory, folder);
      const progress = { signal, onProgress: () => {} };
      const { files } = await serveImage(
        { path: directory.pathOf(folder, "disk"), format: "raw" },
        signal,
        async ({ nbd }) =>
          images.write(
            "vda",
            { source: nbd, diskBytes: await exportBytes(nbd as NbdAddress), base, since: [] },
            progress,
          ),
      );
      const backup = { ...folder, files, disks: [] } as unknown as Backup;
      const damage = await images.findDamage(backup, progress);
      if (damage !== undefined) throw new AgentError("OPERATION_FAILED", `in a trial backup, ${damage}`);
      base.unshift(backup);
    }
  } catch (cause) {
    if (!signal.aborted) throw cause;
    throw new AgentError("OPERATION_FAILED", `a trial backup did not end within ${rehearsalMs / 1_000} s`, { cause });
  } finally {
    for (const folder of folders.toReversed()) await directory.remove(folder).catch(() => {});
  }
}

/** @throws AgentError unless QEMU could keep its scratch files in the directory */
export async function requireScratch(path: string, qemu: StorageUser | undefined): Promise<void> {
  const fail = (fact: string) =>
    Promise.reject(new AgentError("OPERATION_FAILED", `the scratch directory ${path} ${fact}`));
  const host = diskHost();
  if (classifyDisk({ type: "file", place: `${path}/any`, servers: [] }, host).backend.shared)
    return fail("is not on a local disk");
  const point = missingMountAbove(path, host);
  if (point !== undefined) return fail(`is below ${point}, where nothing is mounted`);
  await runTool(["test", "-d", path]).catch(() => fail("does not exist"));
  await runTool(["sh", "-ec", 'rm "$(mktemp "$1/berth-probe-XXXXXXXX")"', "sh", path]).catch(() =>
    fail("is not writable"),
  );
  if (qemu === undefined || qemu.uid === 0) return;
  const asQemu = [`--reuid=${qemu.uid}`, `--regid=${qemu.gid}`, "--init-groups"];
  await runTool(["setpriv", ...asQemu, "test", "-x", path]).catch(() => fail("is closed to QEMU's user"));
}
