/** Compares the writer's images with what QEMU's own tools read from them. The suite debian13 runs it on QEMU 10. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, statSync, writeFileSync, writeSync } from "node:fs";
import type { Backup } from "@berth/records/backups/catalog";
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { BackupDirectory, BackupImages, DamagedBase } from "../../src/backups/index.ts";

const qemuImg = (...args: string[]) => execFileSync("qemu-img", args, { encoding: "utf8" });
const progress = { signal: new AbortController().signal, onProgress() {} };
const [cluster, mebibyte] = [65_536, 2 ** 20];

class Disk {
  readonly root = testDirectory();
  readonly path = `${this.root}/disk.qcow2`;
  readonly directory = new BackupDirectory(this.root);
  bytes: number;
  #count = 0;

  constructor(bytes: number) {
    this.bytes = bytes;
    qemuImg("create", "-q", "-f", "qcow2", this.path, String(bytes));
    qemuImg("bitmap", "--add", this.path, "changed");
  }

  io(...commands: readonly string[]): void {
    execFileSync("qemu-io", ["-d", "unmap", ...commands.flatMap((each) => ["-c", each]), this.path]);
  }

  forgetChanges(): void {
    qemuImg("bitmap", "--clear", this.path, "changed");
  }

  images(backup: Pick<Backup, "uuid" | "name">): BackupImages {
    return new BackupImages(this.directory, backup);
  }

  async backUp(base: readonly Backup[] = [], since: readonly Backup[] = [], isTrusted?: boolean) {
    const folder = { uuid: "u", name: `b${++this.#count}` };
    mkdirSync(`${this.root}/u/${folder.name}`, { recursive: true });
    const [source, pid] = [{ socket: `${this.root}/nbd${this.#count}`, name: "" }, `${this.root}/pid${this.#count}`];
    const options = ["-rt", "-e", "12", "-B", "changed", "-k", source.socket, "--pid-file", pid];
    const server = spawn("qemu-nbd", [...options, this.path]);
    try {
      await vi.waitFor(() => expect(existsSync(pid)).toBe(true), { timeout: 20_000, interval: 5 });
      const bitmap =
        isTrusted === undefined ? undefined : { ...source, context: "qemu:dirty-bitmap:changed", isTrusted };
      const written = await this.images(folder).write(
        "vda",
        { source, diskBytes: this.bytes, base, since, bitmap },
        progress,
      );
      const disks = [{ target: "vda", bytes: this.bytes }];
      return { ...folder, ...written, disks, parent: base[0]?.name } as unknown as typeof written & Backup;
    } finally {
      server.kill();
      await new Promise((resolve) => server.on("exit", resolve));
      this.forgetChanges();
    }
  }

  async expectSaved(backup: Backup): Promise<void> {
    const { path } = this.images(backup).imageOf("vda");
    expect(qemuImg("check", path)).toContain("No errors");
    expect(qemuImg("compare", path, this.path)).toContain("identical");
    for (const onlyTables of [true, false])
      expect(await this.images(backup).findDamage(backup, progress, onlyTables)).toBeUndefined();
  }
}

function randomFile(disk: Disk, bytes: number): string {
  execFileSync("sh", ["-c", `head -c ${bytes} /dev/urandom > ${disk.root}/random`]);
  return `${disk.root}/random`;
}

const change = fc.record({
  kind: fc.constantFrom("pattern", "random", "zeros", "discard"),
  // Most changes are near the border of two tables, and so meet each other.
  at: fc.oneof(fc.integer({ min: 1_048_000, max: 1_049_000 }), fc.nat(3_000_000)),
  sectors: fc.integer({ min: 1, max: 5_000 }),
  value: fc.integer({ min: 0, max: 255 }),
});
const round = fc.record({
  changes: fc.array(change, { maxLength: 6 }),
  isTrusted: fc.constantFrom(undefined, true, false),
  skipped: fc.nat(3),
});

test("every backup of a chain has exactly what the disk had", { timeout: 240_000 }, async () => {
  const sizes = fc.integer({ min: 3_005_000, max: 3_006_000 });
  await fc.assert(
    fc.asyncProperty(sizes, fc.array(round, { minLength: 3, maxLength: 4 }), async (sectors, rounds) => {
      const disk = new Disk(512 * sectors);
      const random = randomFile(disk, 3 * mebibyte);
      let chain: Backup[] = [];
      for (const { changes, isTrusted, skipped } of rounds) {
        const commands = changes.map(({ kind, at, sectors: count, value }) => {
          const verb = {
            pattern: `write -P ${value}`,
            random: `write -s ${random}`,
            zeros: "write -z",
            discard: "discard",
          };
          return `${verb[kind]} ${512 * at} ${512 * count}`;
        });
        disk.io("flush", ...commands);
        const [since, base] = [chain.slice(0, skipped), chain.slice(skipped)];
        const backup = await disk.backUp(base, since, chain.length === 0 ? undefined : isTrusted && base.length > 0);
        await disk.expectSaved(backup);
        expect(backup.missed).toBe(0);
        chain = [backup, ...base];
      }
    }),
    { seed: Number(process.env.SEED ?? 1), numRuns: Number(process.env.RUNS ?? 5), endOnFailure: true },
  );
});

test("threads write the same image, and an increment reads and stores only what has changed", {
  timeout: 120_000,
}, async () => {
  const disk = new Disk(2 ** 41);
  disk.io(`write -s ${randomFile(disk, 100 * mebibyte)} 500M 100M`, "write -P 7 2047G 1M");
  const full = await disk.backUp();
  expect(full.readBytes).toBe(101 * mebibyte);
  disk.io("write -P 9 510M 128K", "write -P 7 2047G 64K", "discard 520M 80M");
  const increment = await disk.backUp([full], [], true);
  expect(increment.readBytes).toBe(4 * cluster);
  expect(increment.files["vda.qcow2"]?.bytes).toBeLessThan(mebibyte);
  await disk.expectSaved(increment);
  const scanned = await disk.backUp([increment, full]);
  expect(scanned.files["vda.blocks"]?.bytes).toBe(0);
});

test("a trusted bitmap that lacks a write is audited if the last data is gone too", async () => {
  const disk = new Disk(64 * mebibyte);
  disk.io("write -P 1 0 8M");
  const full = await disk.backUp();
  disk.io("write -P 2 1M 64K", "write -z 7M 1M");
  disk.forgetChanges();
  const backup = await disk.backUp([full], [], true);
  expect([backup.method, backup.missed]).toEqual(["audit", 17]);
  await disk.expectSaved(backup);
});

test("an audit counts the writes that the bitmap lacks, and its own backup has them", async () => {
  const disk = new Disk(64 * mebibyte);
  disk.io("write -P 1 0 8M");
  const full = await disk.backUp();
  disk.io("write -P 2 1M 128K", "discard 4M 64K", "write -P 2 32M 64K");
  disk.forgetChanges();
  disk.io("write -P 3 2M 1M");
  const audit = await disk.backUp([full], [], false);
  expect(audit.missed).toBe(4);
  await disk.expectSaved(audit);
});

test.each([
  ["a cut below the last data", "audit", 3, []],
  ["a cut, after which the end is written again", "audit", 3, ["write -P 5 1020M 4M"]],
  ["no cut", undefined, 2048, ["write -P 5 1020M 4M"]],
])("a trusted bitmap after %s leads to the method %s", async (_, method, mib, later) => {
  const disk = new Disk(2048 * mebibyte);
  disk.io("write -P 1 0 4M", "write -P 2 1020M 4M", "write -P 3 1500M 1M");
  const full = await disk.backUp();
  disk.io("write -z 1500M 1M");
  const chain = [await disk.backUp([full], [], true), full];
  disk.io(`truncate ${mib * mebibyte}`, "truncate 2G", ...later);
  const backup = await disk.backUp(chain, [], true);
  expect(backup.method).toBe(method);
  await disk.expectSaved(backup);
});

function flip(path: string, at: number): void {
  const file = openSync(path, "r+");
  writeSync(file, Buffer.of((readFileSync(path)[at] as number) ^ 4), 0, 1, at);
  closeSync(file);
}

test("qemu-img notices a flipped bit in the data, and the check of the tables one anywhere else", {
  timeout: 120_000,
}, async () => {
  const disk = new Disk(8 * mebibyte);
  disk.io(`write -s ${randomFile(disk, mebibyte)} 0 1M`);
  const backup = await disk.backUp();
  const { path } = disk.images(backup).imageOf("vda");
  const tables = 18 * cluster;
  for (const at of [
    30,
    ...Array.from({ length: 6 }, (_, index) => cluster + 100 + index * 170_001),
    tables + 14,
    tables + cluster + 5,
  ]) {
    flip(path, at);
    const isData = at > cluster && at < tables;
    if (isData) expect(spawnSync("qemu-img", ["convert", "-O", "raw", path, `${disk.root}/out`]).status).not.toBe(0);
    expect(await disk.images(backup).findDamage(backup, progress, !isData)).toContain("does not match");
    flip(path, at);
  }
  await disk.expectSaved(backup);
});

test.each(["vda.blocks", "vda.qcow2"])("an increment refuses a base whose %s is damaged", async (file) => {
  const disk = new Disk(8 * mebibyte);
  disk.io("write -P 1 0 1M");
  const full = await disk.backUp();
  const path = disk.directory.pathOf(full, file);
  if (file === "vda.blocks") flip(path, 30);
  else writeFileSync(path, readFileSync(path).subarray(0, statSync(path).size / 2));
  await expect(disk.backUp([full])).rejects.toThrow(DamagedBase);
});
