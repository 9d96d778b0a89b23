/**
 * Detects which firmware a disk image needs. Images that boot with both count as BIOS images, because a BIOS guest
 * needs no UEFI variable file, which would stay behind on the host when the guest moves.
 */
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { readBytesAsync } from "@berth/runtime/state/read-file";

const run = promisify(execFile);

/** Enough bytes for the partition table and its entries, with either 512-byte or 4 KiB sectors. */
const tableBytes = 64 * 1024;
const timeoutMs = 10_000;

/** Whether the image at an absolute path boots only with UEFI. False if that cannot be determined. */
export async function needsEfi(path: string): Promise<boolean> {
  const directory = await mkdtemp(join(tmpdir(), "berth-image-"));
  const start = join(directory, "start");
  try {
    // qemu-img supports every guest disk format, and is installed wherever libvirt creates disks.
    await run("qemu-img", ["dd", "-U", "-O", "raw", `bs=${tableBytes}`, "count=1", `if=${path}`, `of=${start}`], {
      timeout: timeoutMs,
    });
    return isEfiOnly(await readBytesAsync(start, "state"));
  } catch {
    return false;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

const efiSystem = "28732ac11ff8d211ba4b00a0c93ec93b";
const biosBoot = "4861682149646f6e744e656564454649";

/**
 * Whether the start of a disk has a GUID partition table with an EFI system partition, and nothing that a BIOS could
 * boot. Source: UEFI specification 2.10, section 5.3. The GUID constants are in on-disk byte order.
 */
export function isEfiOnly(start: Buffer): boolean {
  const sector = [512, 4096].find((size) => start.toString("latin1", size, size + 8) === "EFI PART");
  if (sector === undefined) return false;
  const first = Number(start.readBigUInt64LE(sector + 72)) * sector;
  const [count, bytes] = [start.readUInt32LE(sector + 80), start.readUInt32LE(sector + 84)];
  let hasEfi = false;
  for (let entry = first; entry < first + count * bytes && entry + 56 <= start.length && bytes >= 128; entry += bytes) {
    const type = start.toString("hex", entry, entry + 16);
    const isLegacyBootable = ((start[entry + 48] ?? 0) & 0b100) !== 0;
    if (type === biosBoot || isLegacyBootable) return false;
    hasEfi ||= type === efiSystem;
  }
  return hasEfi;
}
