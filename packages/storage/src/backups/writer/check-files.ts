/** Compares a backup's files with their digests. */
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { clusterBytes, clustersIn } from "./clusters.ts";
import { headerFields } from "./qcow2-file.ts";

/** A file has the digest `sha256`, or as an image those of its parts. */
export interface FileCheck {
  readonly path: string;
  readonly bytes: number;
  readonly sha256?: string | undefined;
  readonly header?: string | undefined;
  readonly body?: string | undefined;
  readonly tables?: string | undefined;
}

export interface CheckRequest {
  readonly files: readonly FileCheck[];
  /** Skips the data of an image that has a digest of its tables. Each cluster's checksum covers that when it is read. */
  readonly onlyTables?: boolean | undefined;
  /** Also returns the SHA-256 of each whole file. */
  readonly wantsWhole?: boolean | undefined;
}

export type FileVerdict = { readonly is: "missing" | "damaged" } | { readonly is: "intact"; readonly sha256?: string };

export function checkFiles(request: CheckRequest, onProgress: (fraction: number) => void): readonly FileVerdict[] {
  const totalBytes = request.files.reduce((sum, { bytes }) => sum + bytes, 0);
  const buffer = Buffer.allocUnsafeSlow(2 ** 20);
  let doneBytes = 0;
  return request.files.map((file) => {
    let descriptor: number;
    try {
      descriptor = openSync(file.path, "r");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return { is: "missing" };
      throw error;
    }
    const visit: Visit = (from, to, use) => {
      for (let at = from, count = -1; at < to && count !== 0; at += count) {
        count = readSync(descriptor, buffer, 0, Math.min(buffer.length, to - at), at);
        use(buffer.subarray(0, count));
        doneBytes += count;
        onProgress(doneBytes / totalBytes);
      }
    };
    try {
      return fstatSync(descriptor).size === file.bytes ? verdictOn(file, request, visit) : { is: "damaged" };
    } finally {
      closeSync(descriptor);
    }
  });
}

type Visit = (from: number, to: number, use: (bytes: Buffer) => void) => void;

function verdictOn(file: FileCheck, { onlyTables, wantsWhole }: CheckRequest, visit: Visit): FileVerdict {
  const whole = wantsWhole || file.header === undefined ? createHash("sha256") : undefined;
  const digestOf = (from: number, to: number, also = (_: Buffer) => {}) => {
    const digest = file.header === undefined ? undefined : createHash("sha256");
    visit(from, to, (bytes) => {
      for (const each of [digest, whole]) each?.update(bytes);
      also(bytes);
    });
    return digest?.digest("hex");
  };
  const header = Buffer.alloc(clusterBytes);
  let filled = 0;
  const isHeaderIntact = digestOf(0, clusterBytes, (bytes) => (filled += bytes.copy(header, filled))) === file.header;
  if (!isHeaderIntact) return { is: "damaged" };
  if (onlyTables && file.tables !== undefined)
    return { is: tablesDigest(header, file.bytes, visit) === file.tables ? "intact" : "damaged" };
  const isBodyIntact = digestOf(clusterBytes, file.bytes) === file.body;
  const sha256 = whole?.digest("hex");
  if (!isBodyIntact || (file.header === undefined && sha256 !== file.sha256)) return { is: "damaged" };
  return { is: "intact", ...(sha256 !== undefined && { sha256 }) };
}

function tablesDigest(header: Buffer, fileBytes: number, visit: Visit): string {
  const entries = header.readUInt32BE(headerFields.l1Entries);
  const l1At = Number(header.readBigUInt64BE(headerFields.l1Offset));
  const parts: Buffer[] = [];
  visit(l1At, l1At + Math.max(1, clustersIn(8 * entries)) * clusterBytes, (bytes) => parts.push(Buffer.from(bytes)));
  const [l1, digest] = [Buffer.concat(parts), createHash("sha256")];
  for (let entry = 0; entry + 8 <= l1.length; entry += 8) {
    const at = Number(BigInt.asUintN(56, l1.readBigUInt64BE(entry)));
    if (at > 0 && at < fileBytes) visit(at, at + clusterBytes, (bytes) => digest.update(bytes));
  }
  return digest.update(l1).digest("hex");
}
