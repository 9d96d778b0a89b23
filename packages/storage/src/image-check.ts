/**
 * The check that every file passes before it becomes a disk or a medium. A guest is built on its image only once, so a
 * failed download must be noticed before. A blank image is valid. Child processes read the file, with the rights of
 * this process, so that storage which hangs cannot block its threads.
 */
import { backupFileRemedy, filesOfBackups } from "./backup-files.ts";
import { diskHost } from "./classify.ts";
import { backingChain } from "./inspect.ts";
import { runTool, ToolError } from "./run-tool.ts";

/** `base`: the backing image of a new disk. `copy`: the source of a new volume. `disk`: the guest uses the file itself. */
export const imageUses = ["base", "copy", "disk", "medium"] as const;

export interface ImageRequest {
  readonly path: string;
  readonly use: (typeof imageUses)[number];
  /** The format that the guest's definition will state. */
  readonly format?: string | undefined;
}

export interface UsableImage {
  readonly is: "usable";
  readonly format: string;
  /** The size that the guest sees. */
  readonly bytes: number;
  /** False if the check of the image's metadata was skipped, or has not finished in time. */
  readonly isVerified: boolean;
}

/** `problem` is a predicate for the file's name. */
export interface RefusedImage {
  readonly is: "refused";
  readonly problem: string;
  readonly remedy: string;
}

/** Hosts send it to each other, so its field names are fixed. */
export type ImageVerdict = UsableImage | RefusedImage | { readonly is: "unreadable"; readonly why: string };

const sectorBytes = 512;
/** The offset of an ISO 9660 image's primary volume descriptor. */
const volumeAt = 32_768;
const headerBytes = volumeAt + sectorBytes;
const imageBytesMin = 32;
const downloadAgain = "Download it again, and compare its checksum.";
const convert = "Convert it with `qemu-img convert -O qcow2`.";

const refused = (problem: string, remedy: string): RefusedImage => ({ is: "refused", problem, remedy });

/** @param verifyMs how long `qemu-img check` may take; 0 skips it */
export async function inspectImage(request: ImageRequest, verifyMs = 600_000): Promise<ImageVerdict> {
  const { path, use } = request;
  const start = await readStart(path);
  if ("is" in start) return start;
  const { header, size } = start;
  const ofBackup = use === "copy" ? undefined : await backupProblem(path, formatOf(header) === "qcow2");
  if (ofBackup !== undefined) return ofBackup;
  // Formats such as LUKS appear only in device XML, whose author has chosen them.
  if (use === "disk" && !["qcow2", "raw", undefined].includes(request.format))
    return { is: "usable", format: request.format ?? "", bytes: size, isVerified: true };
  const format = formatOf(header);
  const refusal =
    (format === "raw" ? rawProblem(header, size, use) : undefined) ?? formatProblem(request, format, header);
  if (refusal !== undefined) return refusal;
  if (format === "raw") return { is: "usable", format, bytes: size, isVerified: true };
  return verify(path, format, header, verifyMs);
}

async function backupProblem(path: string, mayHaveBase: boolean): Promise<RefusedImage | undefined> {
  const host = diskHost();
  const [file] = await filesOfBackups([path, ...((mayHaveBase && (await backingChain(path, host))) || [])], host);
  if (file === undefined) return undefined;
  return refused(
    file === path ? "belongs to a backup" : `is based on ${file}, which belongs to a backup`,
    backupFileRemedy,
  );
}

async function readStart(path: string): Promise<{ readonly header: Buffer; readonly size: number } | ImageVerdict> {
  const script = `stat -L -c %s -- "$1" && if [ -f "$1" ]; then : < "$1" && head -c ${headerBytes} -- "$1" | base64; fi`;
  try {
    const [size = "", ...lines] = (await runTool(["sh", "-c", script, "sh", path])).split("\n");
    const bytes = Buffer.from(lines.join(""), "base64");
    if (bytes.length < imageBytesMin) return refused("is not an image file", "Name a regular file that has an image.");
    return { header: Buffer.concat([bytes], headerBytes), size: Number(size) };
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    return { is: "unreadable", why: error.output.split(": ").at(-1)?.toLowerCase() || error.summary };
  }
}

const signatures = {
  qcow2: /^QFI\xfb/,
  vmdk: /^(?:KDMV|# Disk DescriptorFile)/,
  vdi: /^.{64}\x7f.\xda\xbe/s,
  vpc: /^conectix/,
  vhdx: /^vhdxfile/,
  qed: /^QED\0/,
};

function formatOf(header: Buffer): string {
  const start = header.toString("latin1", 0, sectorBytes);
  return Object.entries(signatures).find(([, signature]) => signature.test(start))?.[0] ?? "raw";
}

function formatProblem({ path, use, format: stated }: ImageRequest, format: string, header: Buffer) {
  if (use === "medium")
    return format === "raw" ? undefined : refused(`is a ${format} image, not an ISO image`, "Attach it as a disk.");
  const named = /\.(qcow2|raw|vmdk|vdi)$/.exec(path)?.[1];
  // QEMU opens a backing image in the format that its extension names, and otherwise as qcow2.
  if (use === "base" && format === (named ?? "qcow2")) return undefined;
  if (format !== "qcow2" && format !== "raw") return refused("is not a qcow2 image or a raw one", convert);
  if (use === "copy") return undefined;
  if (format === "raw" && (use === "base" || (stated ?? named) === "qcow2"))
    return refused(
      "is not a qcow2 image",
      "Unpack it if it is compressed, convert it with `qemu-img convert -O qcow2`, or name a raw image *.raw.",
    );
  if (use === "base") return refused("is a qcow2 image with the name of another format", "Rename it to end in .qcow2.");
  if (format === "raw") return undefined;
  if (stated === "raw") return refused("is a qcow2 image, but is to be used as a raw one", "State the format qcow2.");
  // A guest can write a qcow2 header onto its raw disk, and name any file of the host as the backing image.
  const isSuspect = named === "raw" || (namesOtherFiles(header) && named !== "qcow2");
  if (!isSuspect) return undefined;
  return refused(
    `has a qcow2 header${namesOtherFiles(header) ? " that refers to another file" : ""}, but may be a raw disk`,
    "If it is a qcow2 image, rename it to end in .qcow2.",
  );
}

/** The offsets here and in `verify` are those of QEMU's qcow2 specification. */
function namesOtherFiles(header: Buffer): boolean {
  const hasDataFile = header.readUInt32BE(4) >= 3 && (header.readUInt8(79) & 4) !== 0;
  return header.readBigUInt64BE(8) !== 0n || hasDataFile;
}

/** The signatures of gzip, xz, zstd, bzip2, zip and 7-Zip. */
const compressed = /^(?:1f8b08|fd377a585a|28b52ffd|425a683|504b0304|377abcaf271c)/;

function rawProblem(header: Buffer, size: number, use: ImageRequest["use"]): RefusedImage | undefined {
  if (/^\s*<(?:!doctype|html|\?xml)/i.test(header.toString("utf8", 0, sectorBytes)))
    return refused("is a web page", downloadAgain);
  if (compressed.test(header.toString("hex", 0, 8))) return refused("is compressed", "Unpack it.");
  if (header.toString("latin1", 257, 262) === "ustar")
    return refused(
      "is a tar archive, such as an OVA",
      "Unpack it with `tar -xf`. Import an OVA with `berth import --ova`: docs/other-tools.md#vmware.",
    );
  const statedBytes = use === "medium" ? volumeBytes(header) : partitionedBytes(header);
  return statedBytes > size
    ? refused(`is incomplete: it has ${size} of ${statedBytes} bytes`, downloadAgain)
    : undefined;
}

/** The size that an ISO 9660 image states, or 0 for another file. */
function volumeBytes(header: Buffer): number {
  const hasVolume = header.toString("latin1", volumeAt, volumeAt + 6) === "\x01CD001";
  return hasVolume ? header.readUInt32LE(volumeAt + 80) * header.readUInt16LE(volumeAt + 128) : 0;
}

/** The least size that the partition table implies, or 0 without a table. */
function partitionedBytes(header: Buffer): number {
  // A GPT header names the sector of its copy, which is the last one.
  if (header.toString("latin1", sectorBytes, sectorBytes + 8) === "EFI PART")
    return (Number(header.readBigUInt64LE(sectorBytes + 32)) + 1) * sectorBytes;
  const entries = [446, 462, 478, 494].map((at) => header.subarray(at, at + 16));
  const isTable =
    header.readUInt16BE(510) === 0x55aa &&
    entries.every(([flag, , , , type]) => (flag === 0 || flag === 0x80) && type !== 0xee);
  return isTable
    ? sectorBytes * Math.max(...entries.map((entry) => entry.readUInt32LE(8) + entry.readUInt32LE(12)))
    : 0;
}

async function verify(path: string, format: string, header: Buffer, timeoutMs: number): Promise<ImageVerdict> {
  const image = ["--force-share", "-f", format, path];
  let bytes = Number(header.readBigUInt64BE(24));
  try {
    if (format !== "qcow2")
      bytes = JSON.parse(await runTool(["qemu-img", "info", "--output=json", ...image]))["virtual-size"];
    // qemu-img would need the key of an encrypted image.
    else if (header.readUInt32BE(32) !== 0) return { is: "usable", format, bytes, isVerified: false };
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    return refused(`cannot be opened as a ${format} image`, convert);
  }
  const usable = (isVerified: boolean) => ({ is: "usable", format, bytes, isVerified }) as const;
  if (timeoutMs === 0) return usable(false);
  try {
    await runTool(["qemu-img", "check", ...image], { timeoutMs });
    return usable(true);
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    // Exit code 3 means leaked clusters, which are harmless. Policy may also be written on a machine without QEMU.
    if (error.exit === 3 || error.exit === "missing" || error.exit === "timeout") return usable(error.exit === 3);
    return refused(`is incomplete or damaged: ${error.output.split("\n", 1)[0] || error.summary}`, downloadAgain);
  }
}
