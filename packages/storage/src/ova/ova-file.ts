/** An OVA is untrusted. Nothing is unpacked, and no name in it is ever opened as a path of this host. */
import { hash } from "node:crypto";
import { xmlLengthMax } from "@berth/domain-xml";
import { fileNode, jsonName } from "../image-files.ts";
import { runTool, ToolError } from "../run-tool.ts";
import { copyTimeoutMs } from "../write-watch.ts";
import { harmless, ovaProblem } from "./ova-problem.ts";
import { type OvfMachine, parseOvf } from "./ovf.ts";
import { blockBytes, printPart, readPart, type TarMember, tarMembers, wholeBlocks } from "./tar-members.ts";

interface Checksum {
  readonly algorithm: string;
  readonly digest: string;
}

export interface OvaDisk {
  readonly file: string;
  readonly member: TarMember;
  /** The size that the guest sees. */
  readonly bytes: number;
  /** An estimate. */
  readonly usedBytes: number;
  readonly checksum: Checksum | undefined;
}

export interface Ova extends Omit<OvfMachine, "disks"> {
  readonly path: string;
  /** Differs once the file has been written to or replaced. */
  readonly stamp: string;
  readonly disks: readonly OvaDisk[];
}

const disksMax = 26;

/** Reads only headers, so it is quick for an OVA of any size. @throws AgentError OPERATION_INVALID */
export async function readOva(path: string): Promise<Ova> {
  const { stamp, bytes } = await statOf(path);
  const members = await tarMembers(path, bytes);
  const readSmall = async (extension: string) => {
    const [found, other] = [...members].filter(([name]) => name.endsWith(extension));
    if (other !== undefined) throw ovaProblem(path, `has several ${extension} files`, "export each guest alone");
    if (found !== undefined && found[1].bytes > xmlLengthMax)
      throw ovaProblem(path, `has too large a ${extension} file`);
    return found && { name: found[0], data: await readPart(path, found[1]) };
  };
  const descriptor = await readSmall(".ovf");
  if (descriptor === undefined) throw ovaProblem(path, "has no .ovf file");
  const checksums = parseManifest(path, (await readSmall(".mf"))?.data.toString() ?? "");
  const stated = checksums.get(descriptor.name);
  if (stated !== undefined && hash(stated.algorithm, descriptor.data) !== stated.digest)
    throw mismatch(path, descriptor.name);
  const machine = parseOvf(path, new TextDecoder().decode(descriptor.data));
  if (machine.disks.length === 0 || machine.disks.length > disksMax)
    throw ovaProblem(path, `has ${machine.disks.length} disks`, `a guest needs from 1 to ${disksMax}`);
  const disks: OvaDisk[] = [];
  for (const { file, usedBytes } of machine.disks) {
    const member = members.get(file);
    if (member === undefined) throw ovaProblem(path, `lacks its disk ${harmless(file)}`);
    const bytes = await checkedSize(path, harmless(file), member);
    const estimate = Math.min(bytes, Math.max(usedBytes, member.bytes));
    disks.push({ file: harmless(file), member, bytes, usedBytes: estimate, checksum: checksums.get(file) });
  }
  return { ...machine, path, stamp, disks };
}

/** @throws AgentError if the file is no longer the one that had the stamp */
export async function requireUnchanged({ path, stamp }: Pick<Ova, "path" | "stamp">): Promise<void> {
  if ((await statOf(path)).stamp !== stamp)
    throw ovaProblem(path, "has changed since the import was planned", "repeat the command once the file is complete");
}

/** Reads each disk that the manifest lists. */
export async function verifyChecksums(ova: Ova, onProgress: (fraction: number) => void, signal: AbortSignal) {
  for (const [index, { file, member, checksum }] of ova.disks.entries()) {
    if (checksum === undefined) continue;
    onProgress(index / ova.disks.length);
    const script = `${printPart(member)} | ${checksum.algorithm}sum`;
    const output = await runTool(["nice", "-n", "39", "sh", "-c", script, "sh", ova.path], {
      signal,
      timeoutMs: copyTimeoutMs,
    });
    if (!output.startsWith(`${checksum.digest} `)) throw mismatch(ova.path, file);
  }
}

/** Describes a disk to QEMU as a part of the archive, without any parent that its header may name. */
export function diskNode(path: string, { offset, bytes }: TarMember) {
  const file = { driver: "raw", offset, size: wholeBlocks(bytes), file: fileNode(path) };
  return { driver: "vmdk", file, backing: null };
}

const mismatch = (path: string, file: string) =>
  ovaProblem(path, `is damaged: ${harmless(file)} does not have the checksum in the manifest`);

async function statOf(path: string): Promise<{ readonly stamp: string; readonly bytes: number }> {
  const script = 'stat -L -c "%s %i %.Y %.Z" -- "$1" && if [ -f "$1" ]; then : < "$1" && echo regular; fi';
  const output = await runTool(["sh", "-c", script, "sh", path]).catch((error: unknown) => {
    if (!(error instanceof ToolError)) throw error;
    const why = error.output.split(": ").at(-1)?.toLowerCase() || error.summary;
    throw ovaProblem(path, `cannot be read: ${why}`, "name a file on this host");
  });
  const [stamp = "", kind] = output.split("\n");
  if (kind !== "regular") throw ovaProblem(path, "is not a regular file", "name an .ova file");
  return { stamp, bytes: Number.parseInt(stamp, 10) };
}

function parseManifest(path: string, text: string): ReadonlyMap<string, Checksum> {
  const lines = text.split("\n").flatMap((line) => line.trim() || []);
  return new Map(
    lines.map((line, index) => {
      const [, algorithm, name = "", digest = ""] = /^(SHA(?:1|256|512)) ?\((.+)\) ?= ?([\da-f]+)$/i.exec(line) ?? [];
      if (algorithm === undefined) throw ovaProblem(path, `has a manifest that is damaged in line ${index + 1}`);
      return [name, { algorithm: algorithm.toLowerCase(), digest: digest.toLowerCase() }];
    }),
  );
}

/** QEMU reads a VMDK without this signature, or with a capacity of 0, as a list of other files to open. */
async function checkedSize(path: string, file: string, member: TarMember): Promise<number> {
  const header = member.bytes < blockBytes ? undefined : await readPart(path, { ...member, bytes: blockBytes });
  const foreign = ovaProblem(path, `has ${file}, which is not a VMDK that holds all of its own data`);
  if (header?.toString("latin1", 0, 4) !== "KDMV" || header.readBigUInt64LE(12) === 0n) throw foreign;
  const text = await runTool(["qemu-img", "info", "--output=json", jsonName(diskNode(path, member))], {
    package: "qemu-utils",
  }).catch((error: unknown) => {
    if (!(error instanceof ToolError) || error.exit === "missing") throw error;
    throw ovaProblem(path, `is damaged: ${file} cannot be opened (${harmless(error.output.split(": ").at(-1) ?? "")})`);
  });
  const info = JSON.parse(text);
  // A disk without a parent has this value as its parent's content id.
  if (info["format-specific"].data["parent-cid"] !== 0xffff_ffff || !(info["virtual-size"] > 0)) throw foreign;
  return info["virtual-size"];
}
