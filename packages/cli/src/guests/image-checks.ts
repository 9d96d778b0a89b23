/** A guest is built on its image only once, so a failed download must be noticed before. A blank image is valid. */
import { accessSync, closeSync, constants, openSync, readSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { runTool, ToolError } from "@berth/storage";
import { CliError } from "../core/cli-error.ts";
import { reading, usage } from "./option-errors.ts";

const sectorBytes = 512;
/** The offset of an ISO 9660 image's primary volume descriptor. */
const volumeAt = 32_768;
const downloadAgain = "Download it again, and compare its checksum.";

type ImageFormat = "qcow2" | "raw";

/** Returns the virtual size of a new guest's image. @throws CliError USAGE */
export async function imageBytes(path: string): Promise<number> {
  const { format, bytes } = readImage("--image", path);
  // The agent infers the format from the file extension, and defaults to qcow2.
  if (format === "qcow2" && /\.(?:raw|vmdk|vdi)$/.test(path))
    throw usage(`--image ${path} is a qcow2 image with the name of another format`, "Rename it to end in .qcow2.");
  if (format === "raw" && !path.endsWith(".raw")) throw notQcow2(`--image ${path}`);
  if (format === "qcow2") await requireIntact(`--image ${path}`, path);
  return bytes;
}

/** Returns undefined if the file is not on this host, or if this user may not read it. @throws CliError USAGE */
export async function checkAttachedImage(path: string): Promise<{ readonly format: ImageFormat } | undefined> {
  try {
    accessSync(path, constants.R_OK);
  } catch {
    return undefined;
  }
  const subject = `--disk ${path}`;
  const { format, namesOtherFiles } = readImage("--disk", path);
  if (format === "raw" && path.endsWith(".qcow2")) throw notQcow2(subject);
  // A guest can write a qcow2 header onto its raw disk, and name any file of the host as the backing image.
  if (format === "qcow2" && (path.endsWith(".raw") || (namesOtherFiles && !path.endsWith(".qcow2"))))
    throw usage(
      `${subject} has a qcow2 header${namesOtherFiles ? " that refers to another file" : ""}, but may be a raw disk`,
      "If it is a qcow2 image, rename it to end in .qcow2.",
    );
  if (format === "qcow2") await requireIntact(subject, path);
  return { format };
}

function notQcow2(subject: string): CliError {
  return usage(
    `${subject} is not a qcow2 image`,
    "Unpack it if it is compressed, convert it with `qemu-img convert -O qcow2`, or name a raw image *.raw.",
  );
}

/** The signatures of VMDK and its descriptor, VHD, VHDX, QED and VDI. */
const otherFormats = /^(?:KDMV|# Disk DescriptorFile|conectix|vhdxfile|QED\0|.{64}\x7f.\xda\xbe)/s;

function readImage(option: string, path: string): { format: ImageFormat; bytes: number; namesOtherFiles?: boolean } {
  const subject = `${option} ${path}`;
  const { header, size } = readStart(option, path);
  const start = header.toString("latin1", 0, sectorBytes);
  if (otherFormats.test(start))
    throw usage(`${subject} is not a qcow2 image or a raw one`, "Convert it with `qemu-img convert -O qcow2`.");
  if (!start.startsWith("QFI\xfb")) {
    requireRawImage(subject, header, size, partitionedBytes(header));
    return { format: "raw", bytes: size };
  }
  // The offsets are those of QEMU's qcow2 specification.
  const hasBacking = header.readBigUInt64BE(8) !== 0n;
  const hasDataFile = header.readUInt32BE(4) >= 3 && (header.readUInt8(79) & 4) !== 0;
  return { format: "qcow2", bytes: Number(header.readBigUInt64BE(24)), namesOtherFiles: hasBacking || hasDataFile };
}

/** @throws CliError USAGE */
export function isoPath(typed: string, option = "--iso"): string {
  const path = resolve(typed);
  const { header, size } = readStart(option, path);
  const hasVolume = header.toString("latin1", volumeAt, volumeAt + 6) === "\x01CD001";
  requireRawImage(
    `${option} ${path}`,
    header,
    size,
    hasVolume ? header.readUInt32LE(volumeAt + 80) * header.readUInt16LE(volumeAt + 128) : 0,
  );
  return path;
}

function readStart(option: string, path: string): { readonly header: Buffer; readonly size: number } {
  return reading(option, path, () => {
    const [status, header] = [statSync(path), Buffer.alloc(volumeAt + sectorBytes)];
    if (!status.isFile() || status.size < 32) throw new CliError("USAGE", "it is not an image file");
    const file = openSync(path, "r");
    try {
      readSync(file, header);
    } finally {
      closeSync(file);
    }
    return { header, size: status.size };
  });
}

/** The signatures of gzip, xz, zstd, bzip2 and zip. */
const compressed = /^(?:1f8b08|fd377a585a|28b52ffd|425a683|504b0304)/;

function requireRawImage(subject: string, header: Buffer, size: number, statedBytes: number): void {
  if (/^\s*<(?:!doctype|html|\?xml)/i.test(header.toString("utf8", 0, sectorBytes)))
    throw usage(`${subject} is a web page`, downloadAgain);
  if (compressed.test(header.toString("hex", 0, 8))) throw usage(`${subject} is compressed`, "Unpack it.");
  if (statedBytes > size)
    throw usage(`${subject} is incomplete: it has ${size} of ${statedBytes} bytes`, downloadAgain);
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

async function requireIntact(subject: string, path: string): Promise<void> {
  try {
    await runTool(["qemu-img", "check", "--force-share", "-f", "qcow2", path], { timeoutMs: 600_000 });
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    // Exit code 3 means leaked clusters, which are harmless. Policy may also be written on a machine without QEMU.
    if (error.exit !== 3 && error.exit !== "missing")
      throw usage(
        `${subject} is incomplete or damaged: ${error.output.split("\n", 1)[0] || error.summary}`,
        downloadAgain,
      );
  }
}
