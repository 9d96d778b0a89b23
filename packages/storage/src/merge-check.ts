/** Compares a merged overlay with its base, because QEMU ignores the last flush when it merges a lower image. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { type ImageFile, jsonName, nodeOf } from "./image-files.ts";
import { runTool, ToolError } from "./run-tool.ts";
import { copyTimeoutMs } from "./write-watch.ts";

interface Extent {
  readonly start: number;
  readonly length: number;
  readonly present: boolean;
}

/** The largest cluster of qcow2, which keeps the mask small. */
const clusterBytes = 2 ** 21;
/** qemu-io refuses larger requests. */
const requestBytesMax = 2 ** 30;

/** Whether the storage of `base` has all that the qcow2 file `overlay` contains. A guest may have the base open. */
export async function isMergedInto(base: ImageFile, overlay: string, signal: AbortSignal): Promise<boolean> {
  const options = { signal, timeoutMs: copyTimeoutMs };
  const above = (path: string, backing: object | null) => nodeOf({ path, format: "qcow2", parts: { backing } });
  const output: string[] = [];
  await runTool(["qemu-img", "map", "--force-share", "--output=json", jsonName(above(overlay, null))], {
    ...options,
    onOutput: (text) => output.push(text),
  });
  const extents: readonly Extent[] = JSON.parse(output.join(""));
  const bytes = extents.reduce((sum, { length }) => sum + length, 0);
  const directory = await mkdtemp(`${tmpdir()}/berth-merge-`);
  try {
    // Both images are read through a mask that hides what the overlay lacks, so the rest of the base costs nothing.
    const mask = `${directory}/mask.qcow2`;
    await runTool(["qemu-img", "create", "-f", "qcow2", "-o", `cluster_size=${clusterBytes}`, mask, String(bytes)]);
    const input = extents.flatMap((extent) => (extent.present ? [] : zeroRequests(extent))).join("");
    await runTool(["qemu-io", "--cache=unsafe", "-f", "qcow2", mask], { ...options, input });
    // The page cache keeps data whose write-back has failed.
    await runTool(["sh", "-ec", 'sync "$1"; dd if="$1" iflag=nocache count=0 status=none', "sh", base.path], options);
    const images = [above(overlay, nodeOf(base)), nodeOf(base)].map((node) => jsonName(above(mask, node)));
    return await runTool(["nice", "-n", "20", "qemu-img", "compare", "--force-share", ...images], options).then(
      () => true,
      (error: unknown) => {
        if (error instanceof ToolError && error.exit === 1) return false;
        throw error;
      },
    );
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Covers the whole clusters of an extent. */
function zeroRequests({ start, length }: Extent): readonly string[] {
  const [requests, end] = [[] as string[], Math.floor((start + length) / clusterBytes) * clusterBytes];
  for (let at = Math.ceil(start / clusterBytes) * clusterBytes; at < end; at += requestBytesMax)
    requests.push(`write -q -z ${at} ${Math.min(requestBytesMax, end - at)}\n`);
  return requests;
}
