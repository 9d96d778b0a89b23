/** Changes image files in child processes, so that storage which hangs cannot block the agent's own threads. */

import { dirname } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { runTool, type ToolOptions } from "./run-tool.ts";
import { copyTimeoutMs, type WatchOptions, watchWrites } from "./write-watch.ts";

export interface ImageFile {
  /** A file, a device, or any other name that QEMU opens. */
  readonly path: string;
  readonly format: string;
  /** The options of QEMU's block layer that a guest's definition states beyond the path (`stated-image.ts`). */
  readonly parts?: Readonly<Record<string, unknown>>;
  /** Further arguments that a tool needs to open the image. */
  readonly options?: readonly string[];
  /** Set for an export. */
  readonly nbd?: { readonly socket: string; readonly name: string };
}

type OnProgress = (fraction: number) => void;

interface Change extends WatchOptions {
  readonly onProgress?: OnProgress;
}

const slow = { timeoutMs: 10 * 60_000 };

function qemuImg(args: readonly string[], options: ToolOptions = slow): Promise<string> {
  return runTool(["qemu-img", ...args], { package: "qemu-utils", ...options });
}

export function fileNode(filename: string) {
  return { driver: filename.startsWith("/dev/") ? "host_device" : "file", filename };
}

export function nodeOf({ path, format, parts }: ImageFile) {
  return { driver: format, file: fileNode(path), ...parts };
}

export function jsonName(node: object): string {
  return `json:${JSON.stringify(node)}`;
}

export function nameOf(image: ImageFile): string {
  return image.parts === undefined ? image.path : jsonName(nodeOf(image));
}

/** QEMU 10 decodes the socket in an `nbd+unix://` address twice, and QEMU 7 once, so no such address is used. */
export function nbdImage(socket: string, name = ""): ImageFile {
  const file = { driver: "nbd", server: { type: "unix", path: socket }, export: name };
  return { path: jsonName({ driver: "raw", file }), format: "raw", nbd: { socket, name } };
}

/**
 * Runs every qemu-img command that writes, and resolves only once all of its writes are durable. qemu-img exits with 0
 * whatever fails while it closes an image. A watch notices a failed flush, and qcow2 prints a failed write of its tables.
 * @param path the image that the command writes to
 */
export async function changeImage(path: string, args: readonly string[], change: Change = {}): Promise<void> {
  const { onProgress, signal, creates } = change;
  const options = { timeoutMs: onProgress ? copyTimeoutMs : slow.timeoutMs, ...(signal && { signal }) };
  const onOutput = (text: string) => {
    for (const [, percent] of text.matchAll(/\(([\d.]+)\/100%/g)) onProgress?.(Number(percent) / 100);
  };
  using watch = path.startsWith("/") ? await watchWrites(path, { ...options, creates }) : undefined;
  // The agent's own priority is above that of the guests.
  const program = onProgress ? (["nice", "-n", "20", "qemu-img"] as const) : (["qemu-img"] as const);
  await runTool([...program, ...args], {
    ...options,
    onOutput,
    package: "qemu-utils",
    failsWith: /^(?:qemu-img: (?!warning: )|qcow2)/im,
  }).finally(() => signal?.throwIfAborted());
  await watch?.flush();
}

/**
 * Returns the cache mode for an image that a crash would discard anyway. qemu-img then never flushes a file, so the only
 * flush is the one whose result is checked. Network storage has no watch, so it gets no cache.
 */
export function newImageCache(path: string): readonly string[] {
  return path.startsWith("/") ? ["-t", "unsafe"] : ["-t", "none", "-W"];
}

/** As QEMU lists an internal snapshot. */
export interface ImageSnapshot {
  readonly id: string;
  readonly name: string;
  readonly "vm-state-size": number;
  readonly "date-sec": number;
}

/** Works while a guest has the image open. `usedBytes` is what the top image occupies. */
export async function sizes(image: ImageFile) {
  const { path, format } = image;
  // This command opens no backing image, and rejects the description of one.
  const name = nameOf(image.parts?.backing ? { ...image, parts: { ...image.parts, backing: null } } : image);
  const text = await qemuImg(["info", "--force-share", "--output=json", "-f", format, name], {});
  const top: { "virtual-size": number; "actual-size"?: number } = JSON.parse(text);
  const bytes = top["virtual-size"];
  // A block device reports that it occupies nothing.
  return { bytes, usedBytes: path.startsWith("/dev/") ? bytes : (top["actual-size"] ?? bytes) };
}

/** Returns the images below a qcow2 image, topmost first. */
export async function backingFiles(path: string): Promise<readonly ImageFile[]> {
  const text = await qemuImg(["info", "--force-share", "--backing-chain", "--output=json", "-f", "qcow2", path], {});
  const [, ...below]: { filename: string; format: string }[] = JSON.parse(text);
  return below.map(({ filename, format }) => ({ path: filename, format }));
}

/** Returns the image's file and those below it. Undefined unless each is a raw or qcow2 file that holds its own data. */
export async function plainFiles({ path, format }: ImageFile): Promise<readonly string[] | undefined> {
  const text = await qemuImg(["info", "--force-share", "--backing-chain", "--output=json", "-f", format, path], {});
  const chain: { filename: string; format: string; "format-specific"?: { data: { "data-file"?: string } } }[] =
    JSON.parse(text);
  const isPlain = chain.every(
    (image) => ["raw", "qcow2"].includes(image.format) && !image["format-specific"]?.data["data-file"],
  );
  return isPlain ? chain.map(({ filename }) => filename) : undefined;
}

/** Returns the size of an uncompressed qcow2 copy. Holes count as data if the file system does not report them. */
export async function copyBytes(image: ImageFile): Promise<number> {
  const args = ["measure", "--force-share", "--output=json", "-f", image.format, "-O", "qcow2", nameOf(image)];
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

/** Creates an empty overlay without opening its base. Replaces an existing file, unless a process has it open. */
export function createOverlay(path: string, base: ImageFile, bytes: number, layout: readonly string[] = []) {
  const args = ["create", "-f", "qcow2", ...layout, "-u", "-b", base.path, "-F", base.format, path, String(bytes)];
  return changeImage(path, args, { creates: true });
}

/** Removes the dirty bitmaps of a qcow2 image that no process has open. */
export async function removeBitmaps(path: string): Promise<void> {
  const info = JSON.parse(await qemuImg(["info", "--output=json", "-f", "qcow2", path]));
  for (const { name } of info["format-specific"].data.bitmaps ?? [])
    await changeImage(path, ["bitmap", "--remove", "-f", "qcow2", "--", withoutBacking(path), name]);
}

/** Names a qcow2 image for a command that reads no data. Its header may name a base that is elsewhere by now. */
export function withoutBacking(path: string): string {
  return nameOf({ path, format: "qcow2", parts: { backing: null } });
}

/** qemu-img refuses to shrink an image. */
export async function grow(image: ImageFile, bytes: number): Promise<void> {
  const { path, format } = image;
  if (format === "luks") {
    // qemu-img would need the key. The data fills the file after the header, so the file can grow as a raw image.
    const raw = { path, format: "raw" };
    return grow(raw, bytes + (await sizes(raw)).bytes - (await sizes(image)).bytes);
  }
  await changeImage(path, ["resize", "-f", format, nameOf(image), String(bytes)]);
}

/** Creates one qcow2 image, which depends on no backing image. @param layout further options of `qemu-img convert` */
export function copy(
  from: ImageFile,
  to: string,
  onProgress: OnProgress,
  signal: AbortSignal,
  layout: readonly string[] = [],
): Promise<void> {
  const options = [...(from.options ?? []), ...newImageCache(to), ...layout];
  const args = ["convert", "-p", ...options, "-f", from.format, "-O", "qcow2", nameOf(from), to];
  return changeImage(to, args, { onProgress, signal, creates: true });
}

/** Copies into a new volume that reads as zeros. */
export function copyInto(
  from: ImageFile,
  to: ImageFile,
  onProgress: OnProgress,
  signal: AbortSignal,
  bytesPerSecond?: number,
): Promise<void> {
  const rate = bytesPerSecond === undefined ? [] : ["-r", String(bytesPerSecond)];
  const options = [...(from.options ?? []), ...(to.options ?? []), ...rate, ...newImageCache(to.path)];
  const images = ["-f", from.format, "-O", to.format, nameOf(from), to.path];
  return changeImage(to.path, ["convert", "-p", "-W", "-m", "16", ...options, "-n", "--target-is-zero", ...images], {
    onProgress,
    signal,
  });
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

/** Writes a qcow2 overlay's data into `base`, whichever image its header names, and leaves the overlay unchanged. */
export function commit(path: string, base: ImageFile, onProgress: OnProgress, signal: AbortSignal): Promise<void> {
  const overlay = nameOf({ path, format: "qcow2", parts: { backing: nodeOf(base) } });
  // The base is the guest's only copy, so its writes keep the order that a power cut needs.
  return changeImage(base.path, ["commit", "-p", "-d", "-t", "writeback", "-f", "qcow2", overlay], {
    onProgress,
    signal,
  });
}

/** Changes only the name of a qcow2 overlay's base. */
export function rebase(path: string, base: ImageFile): Promise<void> {
  return changeImage(path, ["rebase", "-u", "-f", "qcow2", "-b", base.path, "-F", base.format, path]);
}

/** Creates a qcow2 image and its directory with the modes that a storage pool of libvirt would give them. */
export async function createVolume(path: string, bytes: number, backing?: ImageFile): Promise<void> {
  const script = 'umask 066 && mkdir -p "$1" && : > "$2"';
  await runTool(["sh", "-c", script, "sh", dirname(path), path], slow);
  const base = backing === undefined ? [] : ["-b", backing.path, "-F", backing.format];
  await changeImage(path, ["create", "-f", "qcow2", ...base, path, String(bytes)]);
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
