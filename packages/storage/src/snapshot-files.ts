/** The file operations of snapshots. As in `image-files.ts`, they run in child processes. */
import { dirname } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import * as imageFiles from "./image-files.ts";
import { changeImage, type ImageFile, rename, snapshotsIn, withoutBacking } from "./image-files.ts";
import { runTool, ToolError } from "./run-tool.ts";

const slow = { timeoutMs: 10 * 60_000 };

function shell(script: string, ...args: readonly string[]): Promise<string> {
  return runTool(["sh", "-ec", script, "sh", ...args], slow);
}

function qemuImg(...args: readonly string[]): Promise<string> {
  return runTool(["qemu-img", ...args], { ...slow, package: "qemu-utils" });
}

export async function realPath(path: string): Promise<string> {
  return (await runTool(["realpath", "--", path])).slice(0, -1);
}

/** Whether the agent may write and rename the file. Under NFS `root_squash` it may not. */
export async function isChangeable(path: string): Promise<boolean> {
  return (await shell('if [ -w "$1" ] && [ -w "$(dirname "$1")" ]; then echo yes; fi', path)) !== "";
}

export async function createDirectory(directory: string): Promise<void> {
  await shell('[ -d "$1" ] || mkdir -m 700 "$1"; sync "$(dirname "$1")"', directory);
}

/** Removes a directory, if it exists, with the draft in it. Fails if it has any other file. */
export async function removeDirectory(directory: string): Promise<void> {
  await shell('[ -d "$1" ] || exit 0; rm -f "$1/draft"; rmdir "$1"; sync "$(dirname "$1")"', directory);
}

/** Removes a file and its directory. Fails if the file is not there. */
export async function removeWithDirectory(path: string): Promise<void> {
  await runTool(["rm", "--", path], slow);
  await removeDirectory(dirname(path));
}

/** Prepares the contents with which {@link overwriteWithDraft} will empty the overlay at `path`. */
export async function draftEmptyOverlay(path: string, base: ImageFile): Promise<void> {
  await imageFiles.createOverlay(`${dirname(path)}/draft`, base, (await imageFiles.sizes(base)).bytes);
}

/** Keeps the file and its identity, also after a failure. `qemu-img create` would remove it when the storage is full. */
export async function overwriteWithDraft(path: string): Promise<void> {
  await shell('cp "$(dirname "$1")/draft" "$1"; sync "$1"', path);
}

/** Moves a file between directories, durably. Fails if the new name is taken. */
export async function move(from: string, to: string): Promise<void> {
  await rename(from, to);
  await runTool(["sync", dirname(to), dirname(from)], slow);
}

/**
 * Creates an empty overlay with the owner, mode and modification time of its base, which a guest may be writing.
 * @param directory a temporary directory beside it
 * @returns false if the agent lacks permission
 */
export async function createOverlay(path: string, base: ImageFile, directory: string): Promise<boolean> {
  const draft = `${directory}/draft`;
  try {
    await removeDirectory(directory);
    await createDirectory(directory);
    const info = JSON.parse(await qemuImg("info", "--force-share", "--output=json", "-f", base.format, base.path));
    // libvirt gives an overlay the cluster layout of its base.
    const hasSubclusters = info["format-specific"]?.data["extended-l2"] === true;
    const layout =
      base.format === "qcow2" ? ["-o", `cluster_size=${info["cluster-size"]},extended_l2=${hasSubclusters}`] : [];
    await imageFiles.createOverlay(draft, base, info["virtual-size"], layout);
    await shell('for tool in touch chmod chown; do $tool --reference="$2" "$1"; done; sync "$1"', draft, base.path);
    await move(draft, path);
    return true;
  } catch (error) {
    if (error instanceof ToolError && /Permission denied|Operation not permitted/.test(error.output)) return false;
    throw error;
  } finally {
    await removeDirectory(directory);
  }
}

/**
 * Creates a file that looks like an overlay of `image` and stays newer than it. QEMU refuses to open it, because of
 * the format that it states for the image, so it cannot become a guest's disk.
 * @param directory must exist
 */
export async function createBarrier(path: string, image: string, directory: string): Promise<void> {
  const draft = `${directory}/draft`;
  await imageFiles.createOverlay(draft, { path: image, format: "qed" }, 2 ** 20);
  await shell('touch -d "5 years" "$1"; sync "$1"', draft);
  await move(draft, path);
}

/** Fails if a process has the qcow2 image open, as far as the storage shares locks, or if it is not writable. */
export async function requireExclusive(path: string): Promise<void> {
  await shell('[ -w "$1" ] || { echo "$1 is not writable" >&2; exit 1; }', path);
  await qemuImg("info", "-f", "qcow2", path);
}

/** Uses the snapshot's ID, because qemu-img would take a name such as `2` for the ID of another one. */
export async function applySnapshot(path: string, name: string): Promise<void> {
  const id = (await snapshotsIn(path)).find((each) => each.name === name)?.id;
  if (id === undefined) throw new AgentError("OPERATION_FAILED", `${path} has no snapshot ${name}`);
  await changeImage(path, ["snapshot", "-a", id, withoutBacking(path)]);
}

export function deleteSnapshot(path: string, name: string): Promise<void> {
  return changeImage(path, ["snapshot", "-d", name, withoutBacking(path)]);
}
