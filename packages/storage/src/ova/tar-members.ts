/** Finds the files in a tar archive, so that they can be read where they are. The offsets are those of POSIX's pax(1). */
import { runTool } from "../run-tool.ts";
import { harmless, ovaProblem } from "./ova-problem.ts";

export interface TarMember {
  readonly offset: number;
  readonly bytes: number;
}

export const blockBytes = 512;
const headersMax = 200;
const extensionBytesMax = 64 * 1024;

/** Returns the start of a shell script that prints a part of the file `$1`. */
export function printPart({ offset, bytes }: TarMember): string {
  return `dd if="$1" iflag=skip_bytes,count_bytes bs=1M skip=${offset} count=${bytes} status=none`;
}

/** Reads in a child process, so that storage which hangs cannot block the agent. */
export async function readPart(path: string, part: TarMember): Promise<Buffer> {
  const bytes = Buffer.from(await runTool(["sh", "-c", `${printPart(part)} | base64`, "sh", path]), "base64");
  if (bytes.length < part.bytes) throw ovaProblem(path, `cannot be read at byte ${part.offset + bytes.length}`);
  return bytes;
}

/** @throws AgentError unless the archive is complete, and has only regular files with different names */
export async function tarMembers(path: string, fileBytes: number): Promise<ReadonlyMap<string, TarMember>> {
  const members = new Map<string, TarMember>();
  let extended: { path?: string; size?: string } = {};
  for (let [at, headers] = [0, 0]; at === 0 || at + blockBytes <= fileBytes; headers += 1) {
    if (headers === headersMax) throw ovaProblem(path, "has too many files for one guest");
    const header = fileBytes < blockBytes ? Buffer.alloc(0) : await readPart(path, { offset: at, bytes: blockBytes });
    if (at > 0 && header.every((byte) => byte === 0)) break;
    if (!isHeader(header))
      throw at === 0
        ? ovaProblem(path, "is not an OVA, which is an uncompressed tar archive", packAdvice)
        : ovaProblem(path, `is damaged at byte ${at}`);
    const [type, name] = [textAt(header, 156, 1), (extended.path ?? nameIn(header)).replace(/^\.\//, "")];
    const member = { offset: at + blockBytes, bytes: extended.size ? Number(extended.size) : sizeIn(header) };
    if (!Number.isSafeInteger(member.bytes) || member.bytes < 0) throw ovaProblem(path, `is damaged at byte ${at}`);
    at = member.offset + wholeBlocks(member.bytes);
    if (at > fileBytes) throw ovaProblem(path, `is incomplete: it ends within ${harmless(name)}`);
    extended = {};
    if (["x", "L"].includes(type) && member.bytes <= extensionBytesMax) {
      const data = await readPart(path, member);
      extended = type === "L" ? { path: textAt(data, 0, data.length) } : paxFields(data.toString());
    } else if (["", "0"].includes(type)) {
      if (members.has(name)) throw ovaProblem(path, `has two files named ${harmless(name)}`);
      members.set(name, member);
    } else if (!["5", "g"].includes(type)) throw ovaProblem(path, `has ${harmless(name)}, which is not a regular file`);
  }
  return members;
}

const packAdvice = "pack an exported directory with `tar -cf GUEST.ova *.ovf *.mf *.vmdk`";

export function wholeBlocks(bytes: number): number {
  return Math.ceil(bytes / blockBytes) * blockBytes;
}

function textAt(data: Buffer, offset: number, length: number): string {
  return data.toString("utf8", offset, offset + length).replace(/\0.*/s, "");
}

/** The checksum counts its own field as spaces. */
function isHeader(header: Buffer): boolean {
  const sum = header.reduce((total, byte, at) => total + (at >= 148 && at < 156 ? 0x20 : byte), 0);
  return Number.parseInt(textAt(header, 148, 8), 8) === sum;
}

/** GNU's format has a space after the magic word, and no prefix. */
function nameIn(header: Buffer): string {
  const prefix = textAt(header, 257, 6) === "ustar" ? textAt(header, 345, 155) : "";
  return `${prefix}${prefix && "/"}${textAt(header, 0, 100)}`;
}

/** Octal digits end below 8 GiB, so GNU tar and VMware write larger sizes in binary. */
function sizeIn(header: Buffer): number {
  return header[124] === 0x80 ? Number(header.readBigUInt64BE(128)) : Number.parseInt(textAt(header, 124, 12), 8);
}

function paxFields(text: string): Record<string, string> {
  return Object.fromEntries([...text.matchAll(/^\d+ (path|size)=(.*)$/gm)].map(([, key, value]) => [key, value]));
}
