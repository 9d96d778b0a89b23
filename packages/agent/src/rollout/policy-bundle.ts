import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, join, relative, sep } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { bundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";

export type PolicyContent = Pick<PolicyDocument, "entry" | "bundle" | "digest">;

export const ownFiles: PolicyContent = { entry: null, bundle: "", digest: digestOf("") };

/** What a bundle may grow to when it is unpacked, bytes. */
const unpackedMax = 64 * 1024 ** 2;

/**
 * Packs files of one folder. @param files absolute paths; those outside of the folder are left out, for each host has its own
 *
 * @throws AgentError OPERATION_FAILED for a file that cannot be read, or a policy that is too big
 */
export function packPolicy(entry: string, files: readonly string[]): PolicyContent {
  const folder = dirname(entry);
  const inside = [...new Set([entry, ...files])].map((file) => relative(folder, file)).filter(isInside);
  const texts = inside.sort().map((name) => [name, readBytes(join(folder, name))] as const);
  const text = JSON.stringify(Object.fromEntries(texts));
  const bundle = gzipSync(text, { level: 9 }).toString("base64");
  if (bundle.length > bundleCharsMax) {
    const size = `${Math.ceil(bundle.length / 1_000)} kB packed, and ${bundleCharsMax / 1_000} kB is the most`;
    throw new AgentError("OPERATION_FAILED", `the ${inside.length} files of ${folder} are too big: ${size}`, {
      remedy: "push the policy's own folder, without images and other data",
    });
  }
  return { entry: relative(folder, entry), bundle, digest: digestOf(`${relative(folder, entry)}\0${text}`) };
}

/** Every file of a folder and those below, hidden ones left out. @throws AgentError OPERATION_FAILED */
export function filesBelow(folder: string): readonly string[] {
  try {
    const names = readdirSync(folder).filter((name) => !name.startsWith(".") && !name.endsWith("~"));
    return names.flatMap((name) => {
      const path = join(folder, name);
      const status = statSync(path);
      return status.isDirectory() ? filesBelow(path) : status.isFile() ? [path] : [];
    });
  } catch (error) {
    if (error instanceof AgentError) throw error;
    throw new AgentError("OPERATION_FAILED", `${folder} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
}

/**
 * Writes the files into a folder, which is there as a whole or not at all.
 *
 * @returns the path of the file to begin with. @throws AgentError FLEET_INVALID for a bundle that is none
 */
export function unpackPolicy({ entry, bundle }: PolicyContent & { readonly entry: string }, folder: string): string {
  const files = readBundle(bundle);
  if (!files.has(entry)) throw invalid(`it has no file ${entry}`);
  const draft = `${folder}.new`;
  rmSync(draft, { recursive: true, force: true });
  for (const [name, bytes] of files) {
    const path = join(draft, name);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, bytes, { mode: 0o600, flush: true });
  }
  rmSync(folder, { recursive: true, force: true });
  renameSync(draft, folder);
  return join(folder, entry);
}

function readBundle(bundle: string): ReadonlyMap<string, Buffer> {
  let value: unknown;
  try {
    value = JSON.parse(gunzipSync(Buffer.from(bundle, "base64"), { maxOutputLength: unpackedMax }).toString());
  } catch (error) {
    throw invalid(reasonOf(error));
  }
  if (typeof value !== "object" || value === null) throw invalid("it has no files");
  return new Map(
    Object.entries(value).map(([name, text]) => {
      if (!isInside(name) || typeof text !== "string") throw invalid(`${JSON.stringify(name)} is no file of a folder`);
      return [name, Buffer.from(text, "latin1")];
    }),
  );
}

/** Bytes as characters: a policy need not be UTF-8. */
function readBytes(path: string): string {
  try {
    return readFileSync(path, "latin1");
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
