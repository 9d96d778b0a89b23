/** A numbered record that the Linux guest acknowledged on its console or stored on its disk. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface GuestRecord {
  /** Starts at 1. Each boot continues after the last record on the disk. */
  readonly number: number;
  /** A random boot id, which a live migration preserves. */
  readonly boot: string;
}

export interface GuestConsole {
  /** Records for which fsync had returned. */
  readonly synced: readonly GuestRecord[];
  readonly failures: readonly string[];
  /** One for each DHCP lease. */
  readonly addresses: readonly string[];
}

/** Parses the console log. A message truncated by a pause or a migration lacks a bracket and is ignored. */
export function parseConsole(text: string): GuestConsole {
  const messages = (kind: string) =>
    [...text.matchAll(new RegExp(`\\[${kind} ([\\w .]+)\\]`, "g"))].map(([, message = ""]) => message);
  return { synced: messages("synced").map(parseRecord), failures: messages("failed"), addresses: messages("address") };
}

function parseRecord(line: string): GuestRecord {
  const [, number, boot] = /^(\d+) ([0-9a-f]{8})$/.exec(line) ?? [];
  if (number === undefined || boot === undefined) throw new Error(`not a record: ${JSON.stringify(line)}`);
  return { number: Number(number), boot };
}

export interface GuestDisk {
  /** The output of `qemu-img check` and `e2fsck`, for each that found a fault. */
  readonly faults: readonly string[];
  readonly records: readonly GuestRecord[];
}

/** Reads a copy of a stopped guest's disk. After a crash, the journal is replayed first, as a mount would do. */
export function inspectDisk(image: string): GuestDisk {
  const directory = mkdtempSync(join(tmpdir(), "berth-guest-disk-"));
  const env = { PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
  const output = (command: string, ...args: string[]) =>
    execFileSync(command, args, { encoding: "utf8", env, stdio: "pipe" });
  const faultsOf = (command: string, ...args: string[]) => {
    const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: "utf8", env });
    if (error !== undefined) throw error;
    return status === 0 ? [] : [`${command} ${args.join(" ")}: exit code ${status}\n${stdout}${stderr}`];
  };
  try {
    const [raw, data] = [join(directory, "disk"), join(directory, "data")];
    output("qemu-img", "convert", "-O", "raw", image, raw);
    const { start, size } = JSON.parse(output("sfdisk", "--json", raw)).partitiontable.partitions[1];
    output("dd", `if=${raw}`, `of=${data}`, "bs=1M", `skip=${start * 512}B`, `count=${size * 512}B`, "conv=sparse");
    const faults = [
      ...faultsOf("qemu-img", "check", image),
      ...faultsOf("e2fsck", "-p", "-E", "journal_only", data),
      ...faultsOf("e2fsck", "-f", "-n", data),
    ];
    const lines = output("debugfs", "-R", "cat /records", data).split("\n").slice(0, -1);
    return { faults, records: lines.map(parseRecord) };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Returns the acknowledged records that are missing from the disk or were overwritten by another boot. */
export function lostRecords(synced: readonly GuestRecord[], stored: readonly GuestRecord[]): readonly GuestRecord[] {
  return synced.filter(
    ({ number, boot }) => stored[number - 1]?.number !== number || stored[number - 1]?.boot !== boot,
  );
}
