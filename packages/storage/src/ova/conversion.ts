/**
 * Converts the disks of an OVA without unpacking them. virt-v2v changes only overlays in a directory of this host, so it
 * never touches a pool, and a host needs no space for a second copy of the guest.
 */
import { lstat, mkdir, open, rm, symlink } from "node:fs/promises";
import { AgentError } from "@berth/runtime/agent-error";
import { createOverlay, type ImageFile, jsonName } from "../image-files.ts";
import { watchWrites } from "../write-watch.ts";
import { endConfined } from "./confined-tool.ts";
import { diskNode, type Ova } from "./ova-file.ts";
import { type ConverterRun, kvmBootMs, runConverter } from "./virt-v2v.ts";

export interface Conversion {
  /** A new directory in `stateDir`. The caller ends with {@link removeConversion}, also after a failure. */
  readonly directory: string;
  readonly stateDir: string;
  readonly signal: AbortSignal;
  warn(text: string): void;
}

/** Returns the converted disks, which depend on the directory and the OVA. @throws AgentError */
export async function convertDisks(ova: Ova, conversion: Conversion): Promise<readonly ImageFile[]> {
  const { directory, stateDir, signal, warn } = conversion;
  const confinement = { directory, hidden: stateDir, readable: `${directory}/source`, writable: `${directory}/work` };
  const images = ova.disks.map((_, index) => `${confinement.writable}/${index}.qcow2`);
  const attempt = (isEmulated: boolean) => convertOnce({ ova, images, confinement, signal, isEmulated });
  let warnings = await attempt(false);
  if (warnings === "no-boot") {
    warn(`libguestfs has not started with KVM within ${kvmBootMs / 1_000} s, so it is started again without KVM.`);
    await removeConversion(directory);
    warnings = (await attempt(true)) as readonly string[];
  }
  for (const warning of warnings) warn(warning);
  return ova.disks.map(({ member }, index) => ({
    path: images[index] as string,
    format: "qcow2",
    parts: { backing: diskNode(ova.path, member) },
  }));
}

/** It can be repeated. */
export async function removeConversion(directory: string): Promise<void> {
  await endConfined(directory);
  // Without systemd, nothing waits for processes that have just been killed.
  await rm(directory, { recursive: true, force: true, maxRetries: 5 });
}

async function convertOnce(run: ConverterRun): ReturnType<typeof runConverter> {
  const { ova, images, confinement, signal } = run;
  await mkdir(confinement.writable, { recursive: true, mode: 0o700 });
  await symlink(ova.path, confinement.readable);
  using stack = new DisposableStack();
  const overlays = [];
  for (const [index, { member, bytes }] of ova.disks.entries()) {
    const path = images[index] as string;
    const base = { path: jsonName(diskNode(confinement.readable, member)), format: "vmdk" };
    // With lazy refcounts, an image is marked as dirty from its first write until all of its tables are written.
    await createOverlay(path, base, bytes, ["-o", "lazy_refcounts=on"]);
    const watch = stack.use(await watchWrites(path, { signal, timeoutMs: 24 * 3_600_000 }));
    overlays.push({ path, bytes, watch, before: await lstat(path) });
  }
  const result = await runConverter(run);
  if (result === "no-boot") return result;
  let hasWritten = false;
  for (const { path, bytes, watch, before } of overlays) {
    const after = await lstat(path);
    if (!after.isFile() || after.ino !== before.ino || !(await isCleanOverlay(path, bytes)))
      throw unfinished("has left a disk incomplete");
    await watch.flush();
    hasWritten ||= after.size > before.size;
  }
  if (!hasWritten) throw unfinished("has reported success, but has changed no disk");
  return result;
}

const unfinished = (what: string) =>
  new AgentError("OPERATION_FAILED", `virt-v2v ${what}; check this host's disk, and repeat the command`);

/** The incompatible features of qcow2 include "dirty", "corrupt", and a data file, which could be any file of the host. */
async function isCleanOverlay(path: string, bytes: number): Promise<boolean> {
  await using file = await open(path);
  const { buffer: header } = await file.read(Buffer.alloc(80), 0, 80, 0);
  const isVersion3 = header.toString("latin1", 0, 8) === "QFI\xfb\0\0\0\x03";
  return isVersion3 && header.readBigUInt64BE(24) === BigInt(bytes) && header.readBigUInt64BE(72) === 0n;
}
