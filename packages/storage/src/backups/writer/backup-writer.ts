/**
 * The process that writes and checks the images of backups. It reads one request as JSON, prints its progress as a line
 * with a number each, and ends with a line of JSON. It is not part of the agent, because the storage may hang.
 */
import { writeSync } from "node:fs";
import { isMainThread, type MessagePort, parentPort, workerData } from "node:worker_threads";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { DamagedFile } from "./block-list.ts";
import { type CheckRequest, checkFiles } from "./check-files.ts";
import { type CopyRequest, copyDisk } from "./copy-disk.ts";
import { serveBatches } from "./reader-pool.ts";

export type WriterRequest = ({ readonly kind: "copy" } & CopyRequest) | ({ readonly kind: "check" } & CheckRequest);

const progressMs = 250;

async function main(): Promise<void> {
  const request = JSON.parse(readUtf8("/dev/stdin", "state", { allowPipe: true })) as WriterRequest;
  let printedMs = performance.now();
  const onProgress = (fraction: number) => {
    if (performance.now() - printedMs < progressMs) return;
    printedMs = performance.now();
    writeSync(1, `${Math.min(1, fraction).toFixed(4)}\n`);
  };
  try {
    const result =
      request.kind === "copy"
        ? await copyDisk(request, import.meta.filename, onProgress)
        : checkFiles(request, onProgress);
    process.stdout.write(`${JSON.stringify({ result })}\n`);
  } catch (error) {
    if (error instanceof DamagedFile) process.stdout.write(`${JSON.stringify({ damagedBase: error.message })}\n`);
    else {
      writeSync(2, `${(error as Error).message}\n`);
      process.exit(1);
    }
  }
}

await (isMainThread ? main() : serveBatches(workerData, parentPort as MessagePort));
