/** Changes image files in child processes, so that storage which hangs cannot block the agent's own threads. */

import { dirname } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { runTool, type ToolOptions } from "./run-tool.ts";

export interface ImageFile {
  readonly path: string;
  readonly format: string;
}

type OnProgress = (fraction: number) => void;

const slow = { timeoutMs: 10 * 60_000 };
export const copyTimeoutMs = 7 * 86_400_000;

function qemuImg(args: readonly string[], options: ToolOptions = slow): Promise<string> {
  return runTool(["qemu-img", ...args], { package: "qemu-utils", ...options });
}

/** As QEMU lists an internal snapshot. */
export interface ImageSnapshot {
  readonly id: string;
  readonly name: string;
  readonly "vm-state-size": number;
}

/** Works while a guest has the image open. `usedBytes` is what the top image occupies. */
export async function sizes({ path, format }: ImageFile) {
  const text = await qemuImg(["info", "--force-share", "--backing-chain", "--output=json", "-f", format, path], {});
  const [top]: { "virtual-size": number; "actual-size"?: number }[] = JSON.parse(text);
  const bytes = top?.["virtual-size"] ?? 0;
  // A block device reports that it occupies nothing.
  return { bytes, usedBytes: path.startsWith("/dev/") ? bytes : (top?.["actual-size"] ?? bytes) };
}

/** Returns the images below a qcow2 image, topmost first. */
export async function backingFiles(path: string): Promise<readonly ImageFile[]> {
  const text = await qemuImg(["info", "--force-share", "--backing-chain", "--output=json", "-f", "qcow2", path], {});
  const [, ...below]: { filename: string; format: string }[] = JSON.parse(text);
  return below.map(({ filename, format }) => ({ path: filename, format }));
}

/** Returns the size of an uncompressed qcow2 copy. Holes count as data if the file system does not report them. */
export async function copyBytes({ path, format }: ImageFile): Promise<number> {
  const args = ["measure", "--force-share", "--output=json", "-f", format, "-O", "qcow2", path];
  return JSON.parse(await qemuImg(args)).required;
}

/** Lists the internal snapshots of a qcow2 image, also while a guest has it open. */
export async function snapshotsIn(path: string): Promise<readonly ImageSnapshot[]> {
  return JSON.parse(await qemuImg(["info", "--force-share", "--output=json", "-f", "qcow2", path], {})).snapshots ?? [];
}

export async function freeBytes(directory: string): Promise<number> {
  // A share can be slow to respond while a copy saturates it.
  const text = await runTool(["stat", "--file-system", "--format=%a %S", directory], { timeoutMs: 60_000 });
  const [blocks, size] = text.split(" ");
  return Number(blocks) * Number(size);
}

/** Replaces an existing file, unless a process has it open as an image. */
export async function create(path: string, from: number | ImageFile): Promise<void> {
  const args = typeof from === "number" ? [path, String(from)] : ["-b", from.path, "-F", from.format, path];
  await qemuImg(["create", "-f", "qcow2", ...args]);
  await runTool(["sync", path], slow);
}

/** Removes the dirty bitmaps of a qcow2 image that no process has open. */
export async function removeBitmaps(path: string): Promise<void> {
  const info = JSON.parse(await qemuImg(["info", "--output=json", "-f", "qcow2", path]));
  for (const { name } of info["format-specific"].data.bitmaps ?? [])
    await qemuImg(["bitmap", "--remove", "-f", "qcow2", "--", path, name]);
}

/** qemu-img refuses to shrink an image. */
export async function grow({ path, format }: ImageFile, bytes: number): Promise<void> {
  if (format === "luks") {
    // qemu-img would need the key. The data fills the file after the header, so the file can grow as a raw image.
    const raw = { path, format: "raw" };
    return grow(raw, bytes + (await sizes(raw)).bytes - (await sizes({ path, format })).bytes);
  }
  await qemuImg(["resize", "-f", format, path, String(bytes)]);
}

/** The copy is one qcow2 image, which depends on no backing image. */
export function copy(
  { path, format }: ImageFile,
  to: string,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<void> {
  return transfer(["convert", "-p", "-f", format, "-O", "qcow2", path, to], onProgress, signal);
}

/** Copies into an existing volume that reads as zeros. Each `options` has the arguments that open its image. */
export function copyInto(
  from: ImageFile & { readonly options?: readonly string[] },
  to: typeof from,
  onProgress: OnProgress,
  signal: AbortSignal,
  bytesPerSecond?: number,
): Promise<void> {
  const rate = bytesPerSecond === undefined ? [] : ["-r", String(bytesPerSecond)];
  const options = [
    ...(from.options ?? []),
    ...(to.options ?? []),
    ...rate,
    "-n",
    "--target-is-zero",
    "-t",
    "writeback",
  ];
  return transfer(
    ["convert", "-p", ...options, "-f", from.format, "-O", to.format, from.path, to.path],
    onProgress,
    signal,
  );
}

/** Finds an image's format. @throws AgentError if it refers to other files, whose contents a copy would hand to a guest */
export async function standalone(path: string): Promise<ImageFile> {
  const info = JSON.parse(await qemuImg(["info", "--output=json", path]));
  if (
    ["qcow2", "raw"].includes(info.format) &&
    (info["backing-filename"] ?? info["format-specific"]?.data["data-file"]) === undefined
  )
    return { path, format: info.format };
  throw new AgentError(
    "OPERATION_INVALID",
    `${path} is not a single qcow2 or raw image; make one with \`qemu-img convert -O qcow2\``,
  );
}

/** Writes a qcow2 overlay's data into its base, and leaves the overlay unchanged. */
export async function commit(
  filename: string,
  base: ImageFile,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<void> {
  // qemu-img follows the header, which may name another image than the guest's definition does.
  const [named] = await backingFiles(filename);
  if (named?.path !== base.path || named.format !== base.format)
    throw new AgentError(
      "REFUSED",
      `the overlay does not name ${base.path} as its base; merge it while the guest runs`,
    );
  await transfer(["commit", "-p", "-d", "-t", "writeback", "-f", "qcow2", filename], onProgress, signal);
  await runTool(["sync", base.path], slow);
}

/** Changes only the name of a qcow2 overlay's base. */
export async function rebase(path: string, base: ImageFile): Promise<void> {
  await qemuImg(["rebase", "-u", "-f", "qcow2", "-b", base.path, "-F", base.format, path]);
  await runTool(["sync", path], slow);
}

export async function transfer(args: readonly string[], onProgress: OnProgress, signal: AbortSignal): Promise<void> {
  const onOutput = (text: string) => {
    for (const [, percent] of text.matchAll(/\(([\d.]+)\/100%/g)) onProgress(Number(percent) / 100);
  };
  // The agent's own priority is above that of the guests.
  const command = ["nice", "-n", "20", "qemu-img", ...args] as const;
  await runTool(command, { timeoutMs: copyTimeoutMs, onOutput, signal }).finally(() => signal.throwIfAborted());
}

/** Creates a qcow2 image and its directory with the modes that a storage pool of libvirt would give them. */
export async function createVolume(path: string, bytes: number, backing?: ImageFile): Promise<void> {
  const script = 'umask 066 && mkdir -p "$1" && : > "$2"';
  await runTool(["sh", "-c", script, "sh", dirname(path), path], slow);
  const base = backing === undefined ? [] : ["-b", backing.path, "-F", backing.format];
  await qemuImg(["create", "-f", "qcow2", ...base, path, String(bytes)]);
}

/** Whether the directory exists, and this process may not change it. */
export async function isReadOnly(directory: string): Promise<boolean> {
  const script = 'if [ -e "$1" ] && [ ! -w "$1" ]; then echo yes; fi';
  return (await runTool(["sh", "-c", script, "sh", directory], { timeoutMs: 60_000 })) !== "";
}

export async function syncWithNames(paths: readonly string[]): Promise<void> {
  // Without arguments, sync would wait for every file system.
  if (paths.length > 0) await runTool(["sync", "--", ...paths, ...new Set(paths.map(dirname))], slow);
}

/** Fails if the new name is taken. */
export async function rename(from: string, to: string): Promise<void> {
  const script = 'mv -nT "$1" "$2" && if [ -e "$1" ]; then echo "$2 exists" >&2; exit 1; fi';
  await runTool(["sh", "-c", script, "sh", from, to], slow);
}

export async function removeDurably(paths: readonly string[]): Promise<void> {
  const script = 'for file; do rm -f -- "$file"; parent=$(dirname "$file"); [ ! -r "$parent" ] || sync "$parent"; done';
  await runTool(["sh", "-ec", script, "sh", ...paths], slow);
}

export async function remove(paths: readonly string[]): Promise<void> {
  await runTool(["rm", "-f", "--", ...paths], slow);
}
