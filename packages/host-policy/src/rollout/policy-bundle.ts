import { createHash } from "node:crypto";
import { existsSync, readdirSync, renameSync, statSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, isAbsolute, join, relative, sep } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import { gunzip, gzipSync } from "node:zlib";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { bundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readBytes } from "@berth/runtime/state/read-file";

export type PolicyContent = Pick<PolicyDocument, "entry" | "bundle" | "digest">;

export const ownFiles: PolicyContent = { entry: null, bundle: "", digest: digestOf("") };

/** Limit on the size of an unpacked bundle, in bytes. */
export const unpackedMax = 64 * 1024 ** 2;

/** Lists a bundle's executable files, separated by NUL. Release 0.2.0+500fbbe unpacks it as an ordinary file. */
const executablesEntry = ".berth-executables";
/** Lists what commands have changed (`command-edits.ts`). It is no part of the digest, nor of the unpacked files. */
const editsEntry = ".berth-edits";

/**
 * Packs files from the directory of the entry file.
 *
 * @param paths absolute paths; those outside the directory are omitted, since each host has its own copy
 * @throws AgentError OPERATION_FAILED if a file is unreadable or the policy is too big
 */
export function packPolicy(entry: string, paths: readonly string[]): PolicyContent {
  const directory = dirname(entry);
  const inside = [...new Set([entry, ...paths])].map((file) => relative(directory, file)).filter(isInside);
  const files = readFiles(directory, inside.sort());
  // Latin-1 preserves every byte, since a policy need not be UTF-8.
  const texts = new Map(files.map(({ name, bytes }) => [name, bytes.toString("latin1")]));
  const executables = files.filter(({ isExecutable }) => isExecutable).map(({ name }) => name);
  if (executables.length > 0) texts.set(executablesEntry, asBytes(executables.join("\0")));
  return buildBundle(relative(directory, entry), texts, directory);
}

/** Appends to the entry file. A policy without files gets a `promises.cf`. @throws the same errors as `packPolicy` */
export async function withAppended({ entry, bundle }: PolicyContent, addition: string): Promise<PolicyContent> {
  const files = entry === null ? new Map<string, string>() : await readBundle(bundle);
  const name = entry ?? "promises.cf";
  const before = files.get(name);
  return buildBundle(name, files.set(name, `${before === undefined ? "" : `${before}\n`}${asBytes(addition)}`));
}

/** Returns undefined unless the policy has that file with exactly the text `before`, in UTF-8. */
export async function withReplaced(
  { entry, bundle }: PolicyContent,
  name: string,
  before: string,
  after: string,
): Promise<PolicyContent | undefined> {
  if (entry === null) return undefined;
  const files = await readBundle(bundle);
  return files.get(name) === asBytes(before) ? buildBundle(entry, files.set(name, asBytes(after))) : undefined;
}

export async function editsText({ entry, bundle }: PolicyContent): Promise<string | undefined> {
  return entry === null ? undefined : asText((await readBundle(bundle)).get(editsEntry));
}

export async function withEditsText(content: PolicyContent, text: string): Promise<PolicyContent> {
  return content.entry === null
    ? content
    : buildBundle(content.entry, (await readBundle(content.bundle)).set(editsEntry, asBytes(text)));
}

/** Returns the names of the files that only one policy has, or that differ. */
export async function changedFiles(from: PolicyContent, to: PolicyContent): Promise<string[]> {
  const [a, b] = await Promise.all([fileTexts(from), fileTexts(to)]);
  return [...new Set([...a.keys(), ...b.keys()])].sort().filter((name) => a.get(name) !== b.get(name));
}

/** Returns the operator's files by name, with one character for each byte. */
export async function fileTexts({ entry, bundle }: PolicyContent): Promise<ReadonlyMap<string, string>> {
  const files = entry === null ? [] : [...(await readBundle(bundle))];
  return new Map(files.filter(([name]) => name !== editsEntry && name !== executablesEntry));
}

/** The files of a bundle by name, with one character for each byte. */
type Files = Map<string, string>;

function asBytes(text: string): string {
  return Buffer.byteLength(text) === text.length ? text : Buffer.from(text).toString("latin1");
}

function asText(bytes: string | undefined): string | undefined {
  return bytes && Buffer.from(bytes, "latin1").toString();
}

/** The last bundle that was read or built. One command uses a bundle several times, and each takes megabytes. */
let recent: { readonly bundle: string; readonly files: Files; readonly packed?: PackedFiles } | undefined;
let expiry: NodeJS.Timeout | undefined;

function remember(bundle: NonNullable<typeof recent>): void {
  recent = bundle;
  clearTimeout(expiry);
  expiry = setTimeout(() => {
    recent = undefined;
  }, 3_000).unref();
}

interface PackedFiles {
  readonly of: readonly [entry: string, files: readonly (readonly [string, string])[]];
  /** The compressed JSON without its closing brace. */
  readonly head: Buffer;
  readonly digest: string;
}

/** The list of edits is a gzip member of its own (RFC 1952, 2.2), so that it can change without the files. */
function buildBundle(entry: string, files: Files, directory = "the fleet's policy"): PolicyContent {
  const of = [entry, [...files].filter(([name]) => name !== editsEntry)] as const;
  const packed = recent?.packed !== undefined && isDeepStrictEqual(recent.packed.of, of) ? recent.packed : pack(of);
  const tail = files.has(editsEntry) ? `,"${editsEntry}":${JSON.stringify(files.get(editsEntry))}}` : "}";
  const bundle = Buffer.concat([packed.head, gzipSync(tail)]).toString("base64");
  if (bundle.length > bundleCharsMax) {
    const size = `${Math.ceil(bundle.length / 1_000)} kB compressed, and at most ${bundleCharsMax / 1_000} kB are allowed`;
    const own = of[1].filter(([name]) => name !== executablesEntry);
    throw tooBig(
      directory,
      own.map(([name, { length }]) => ({ name, size: length })),
      size,
    );
  }
  remember({ bundle, files, packed });
  return { entry, bundle, digest: packed.digest };
}

function pack(of: PackedFiles["of"]): PackedFiles {
  const json = Buffer.from(JSON.stringify(Object.fromEntries(of[1])));
  const digest = createHash("sha256").update(`${of[0]}\0`).update(json).digest("hex");
  return { of, head: gzipSync(json.subarray(0, -1), { level: 9 }), digest };
}

interface SizedFile {
  readonly name: string;
  readonly size: number;
}

/** Checks the receivers' size limit before reading and encoding, so that a stray disk image cannot exhaust memory. */
function readFiles(directory: string, names: readonly string[]) {
  const found = names.map((name) => {
    const { size, mode } = reading(join(directory, name), (path) => statSync(path));
    return { name, size, isExecutable: (mode & 0o111) !== 0 };
  });
  const requireFit = (sizes: readonly number[]) => {
    const total = sizes.reduce((sum, size) => sum + size, 0);
    if (total <= unpackedMax) return;
    const mib = (bytes: number) => `${Math.ceil(bytes / 1024 ** 2)} MiB`;
    throw tooBig(directory, found, `${mib(total)} before compression, and at most ${mib(unpackedMax)} are allowed`);
  };
  requireFit(found.map(({ size }) => size));
  const files = found.map((file) => ({
    ...file,
    bytes: reading(join(directory, file.name), (path) => readBytes(path, "state")),
  }));
  requireFit(files.map(({ bytes }) => encodedSize(bytes)));
  return files;
}

/** Returns the size of the bytes as a JSON string, in which a control character takes six bytes. */
function encodedSize(bytes: Buffer): number {
  const step = 1024 ** 2;
  let size = 0;
  for (let at = 0; at < bytes.length; at += step) {
    size += Buffer.byteLength(JSON.stringify(bytes.toString("latin1", at, at + step)));
  }
  return size;
}

function tooBig(directory: string, files: readonly SizedFile[], size: string): AgentError {
  const largest = files.reduce((a, b) => (b.size > a.size ? b : a)).name;
  return new AgentError("OPERATION_FAILED", `the ${files.length} files of ${directory} are too big: ${size}`, {
    remedy: `push a directory that contains only the policy, without images or other data; the largest file is ${largest}`,
  });
}

/** Skips hidden and backup files. @throws AgentError OPERATION_FAILED */
export function filesBelow(directory: string): readonly string[] {
  try {
    const names = readdirSync(directory).filter((name) => !name.startsWith(".") && !name.endsWith("~"));
    return names.flatMap((name) => {
      const path = join(directory, name);
      const status = statSync(path);
      return status.isDirectory() ? filesBelow(path) : status.isFile() ? [path] : [];
    });
  } catch (error) {
    if (error instanceof AgentError) throw error;
    throw new AgentError("OPERATION_FAILED", `${directory} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
}

/** Returns the entry file's path. The directory appears complete or not at all. @throws AgentError FLEET_INVALID */
export async function unpackPolicy(
  { entry, bundle }: PolicyContent & { readonly entry: string },
  directory: string,
): Promise<string> {
  const files = await readBundle(bundle);
  const executables = new Set(asText(files.get(executablesEntry))?.split("\0"));
  files.delete(executablesEntry);
  files.delete(editsEntry);
  if (!files.has(entry)) throw invalid(`it has no file ${entry}`);
  const [draft, replaced] = [`${directory}.new`, `${directory}.old`];
  for (const leftover of [draft, replaced]) await rm(leftover, { recursive: true, force: true });
  // Write one file at a time, because the claim store's writes need the same thread pool.
  for (const [name, bytes] of files) {
    const path = join(draft, name);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await writeFile(path, bytes, { encoding: "latin1", mode: executables.has(name) ? 0o700 : 0o600, flush: true });
  }
  // Rename synchronously: the directory may hold the active policy, which the agent must never find missing.
  if (existsSync(directory)) renameSync(directory, replaced);
  renameSync(draft, directory);
  await rm(replaced, { recursive: true, force: true });
  return join(directory, entry);
}

async function readBundle(bundle: string): Promise<Files> {
  if (recent?.bundle === bundle) return new Map(recent.files);
  let value: unknown;
  try {
    const json = await promisify(gunzip)(Buffer.from(bundle, "base64"), {
      maxOutputLength: unpackedMax,
      chunkSize: 256 * 1024,
    });
    value = JSON.parse(json.toString());
  } catch (error) {
    throw invalid(reasonOf(error));
  }
  if (typeof value !== "object" || value === null) throw invalid("it has no files");
  const files: Files = new Map(
    Object.entries(value).map(([name, text]) => {
      if (!isInside(name) || typeof text !== "string")
        throw invalid(`${JSON.stringify(name)} is not a valid relative file name`);
      return [name, text];
    }),
  );
  remember({ bundle, files });
  return new Map(files);
}

function reading<T>(path: string, read: (path: string) => T): T {
  try {
    return read(path);
  } catch (error) {
    throw new AgentError("OPERATION_FAILED", `${path} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
}

function isInside(name: string): boolean {
  return name !== "" && !isAbsolute(name) && !name.split(sep).includes("..") && !name.includes("\0");
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function invalid(why: string): AgentError {
  return new AgentError("FLEET_INVALID", `the pushed policy cannot be unpacked: ${why}`);
}
