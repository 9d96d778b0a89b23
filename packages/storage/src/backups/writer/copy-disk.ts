/** Writes the backup of one disk: its image, and the list of the clusters in that. */

import { statSync } from "node:fs";
import { AgentError } from "@berth/runtime/agent-error";
import { DamagedFile, entryBytes } from "./block-list.ts";
import type { ReadBatch } from "./cluster-reader.ts";
import { clusterBytes, digestBytes } from "./clusters.ts";
import { CopyPlan, type CopySources, type PlannedBatch } from "./copy-plan.ts";
import { OutputFile } from "./output-file.ts";
import { type ImageDigests, Qcow2File } from "./qcow2-file.ts";
import { ReaderPool } from "./reader-pool.ts";

export interface CopyRequest extends Omit<CopySources, "source"> {
  /** Undefined for a disk that is known to be as its last backup has it. Only its `diskBytes` count then. */
  readonly source: CopySources["source"] | undefined;
  /** The size that the export must have. */
  readonly diskBytes: number;
  /** The images of the base. An increment reads none of them, but must not rest on one that is gone or cut. */
  readonly bases: readonly { readonly path: string; readonly bytes: number | undefined }[];
  readonly image: string;
  readonly list: string;
  /** The parent's image, as the new one names it. */
  readonly backing?: string | undefined;
}

export interface CopyResult {
  readonly image: ImageDigests;
  readonly list: { readonly bytes: number; readonly sha256: string };
  readonly readBytes: number;
  /** The clusters that differ from the last backup, although the bitmap does not name them. */
  readonly missed: number;
  /** Set if the disk was scanned although its bitmap was trusted. */
  readonly method?: "audit";
}

/** @param entry the module that runs the threads of a `ReaderPool` */
export async function copyDisk(
  request: CopyRequest,
  entry: string,
  onProgress: (fraction: number) => void,
): Promise<CopyResult> {
  const { source, diskBytes } = request;
  const lacking = request.bases.find(({ path, bytes }) => statSync(path, { throwIfNoEntry: false })?.size !== bytes);
  if (lacking !== undefined) throw new DamagedFile(lacking.path);
  using plan = source && (await CopyPlan.open({ ...request, source }));
  if (plan !== undefined && plan.diskBytes !== diskBytes)
    throw new AgentError("OPERATION_FAILED", "the disk has been resized meanwhile");
  await using pool = source && new ReaderPool(source, entry);
  const [image, list] = [new Qcow2File(request.image, diskBytes), new OutputFile(request.list)];
  const pending: (readonly [PlannedBatch, Promise<ReadBatch>])[] = [];
  let readBytes = plan?.isEndIntact === undefined ? 0 : clusterBytes;
  let missed = 0;
  const storeNext = async () => {
    const [batch, reading] = pending.shift() as (typeof pending)[number];
    const read = await reading;
    if (read.clusters.length > 0) {
      await image.add(read.clusters, read.lengths, read.frames);
      list.append(entriesOf(batch, read));
    }
    readBytes += batch.isZero ? 0 : batch.count * clusterBytes;
    missed += missedIn(batch, read);
    onProgress((batch.first * clusterBytes) / diskBytes);
  };
  for await (const batch of plan?.batches() ?? []) {
    const { audit: _, ...sent } = batch;
    const reading = (pool as ReaderPool).read(sent);
    // The failure is raised when the batch's turn comes.
    reading.catch(() => {});
    if (pending.push([batch, reading]) >= (pool as ReaderPool).depth) await storeNext();
  }
  while (pending.length > 0) await storeNext();
  const listed = { bytes: list.end, sha256: await list.finish() };
  const result = { image: await image.finish(request.backing), list: listed, readBytes, missed };
  return plan?.isEndIntact === false ? { ...result, method: "audit" } : result;
}

function entriesOf({ first }: PlannedBatch, { clusters, digests }: ReadBatch): Buffer {
  const entries = Buffer.allocUnsafe(clusters.length * entryBytes);
  for (const [index, cluster] of clusters.entries()) {
    const at = (cluster - first) * digestBytes;
    entries.writeUInt32BE(cluster, index * entryBytes);
    entries.set(digests.subarray(at, at + digestBytes), index * entryBytes + 4);
  }
  return entries;
}

function missedIn({ audit }: PlannedBatch, { digests }: ReadBatch): number {
  const digestAt = (all: Uint8Array, index: number) => all.subarray(index * digestBytes, (index + 1) * digestBytes);
  const differs = (index: number) => Buffer.compare(digestAt(digests, index), digestAt(audit?.last ?? digests, index));
  return audit?.dirty.reduce((count, isDirty, index) => count + Number(!isDirty && differs(index) !== 0), 0) ?? 0;
}
