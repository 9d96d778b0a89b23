/** What a backup reads, and that it is right whatever it has skipped. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, directory, soon } from "./site.ts";

let backups: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2", "raw"] } });
  await backups.site.setUpBackups();
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

const write = async (byte: number, block: number) => {
  for (const disk of [0, 1]) await backups.site.write("db", disk, byte, block);
};

/** Returns how each disk was read, and the blocks in the backup. */
async function backUp(options = "") {
  await backups.berth(`backup create db${options}`);
  const { path, kind } = (await backups.list("db")).at(-1) ?? {};
  const { disks } = JSON.parse(await backups.site.sh(`cat ${path}/manifest.json`));
  const blocks = [await backups.blocksIn(`${path}/vda.qcow2`), await backups.blocksIn(`${path}/vdb.qcow2`)];
  return [kind, ...new Set(disks.map(({ method }: { method: string }) => method)), ...new Set(blocks)].join(", ");
}

const ageScans = () => backups.site.sh(`sed -i -E 's/("scannedMs": )[0-9]+/\\11/' ${directory}/*/*/*/manifest.json`);

test("a running guest's increment reads what its bitmap names, on a qcow2 and a raw disk", async () => {
  expect(await backUp()).toBe("full, scan, 1 0 0");
  await write(2, 1);
  expect(await backUp()).toBe("incremental, bitmap, 1 2 0");
  await write(3, 2);
  expect(await backups.berth("backup create db")).toContain("It has read 256KiB.");
  const states = async () => (await backups.list("db")).map(({ state }) => state);
  await expect.poll(states, soon).toEqual(["verified", "verified", "verified"]);
});

test("after a snapshot, its merge and a migration, the increment is a scan, and the next one is not", async () => {
  await backups.berth("snapshot create db one");
  await write(4, 0);
  expect(await backUp()).toBe("incremental, scan, 4 2 3");
  await write(5, 1);
  await backups.berth("snapshot delete db one --yes");
  expect(await backUp()).toBe("incremental, scan, 4 5 3");
  await write(6, 2);
  await backups.berth("move db --yes");
  expect(await backUp()).toBe("incremental, scan, 4 5 6");
  await write(7, 0);
  expect(await backUp()).toBe("incremental, bitmap, 7 5 6");
});

test("a stopped guest is not read until one of its files changes", async () => {
  await backups.berth("stop db --yes");
  expect(await backUp()).toBe("incremental, scan, 7 5 6");
  expect(await backUp()).toBe("incremental, unchanged, 7 5 6");
  await backups.site.sh(`printf '\\10' | dd of=db-1.raw conv=notrunc`);
  expect(await backUp()).toBe("incremental, unchanged, scan, 7 5 6, 8 5 6");
  await backups.berth("start db");
  await backups.runs("db");
});

test("the weekly scan finds a write of another program, and the backups that lack it are restored only by force", async () => {
  await write(1, 0);
  await backUp();
  await backups.onHostOf("db", `printf '\\11' | dd of=${(await backups.images("db"))[1]} conv=notrunc,fsync`);
  expect(await backUp()).toBe("incremental, bitmap, 1 5 6");
  const suspect = (await backups.list("db")).at(-1);
  await ageScans();
  expect(await backUp()).toBe("incremental, audit, 1 5 6, 9 5 6");
  expect((await backups.list("db")).slice(-3).map(({ state }) => state === "suspect")).toEqual([false, true, false]);
  await expect.poll(() => backups.findings(), soon).toContain("may lack writes");
  expect(await backups.refusal(`restore db --backup ${suspect?.name} --yes`)).toContain("--force");
  expect(await backUp()).toContain("incremental, scan");
});

test("a restore notices damaged data by its checksum, and leaves the guest alone", async () => {
  expect(await backUp(" --full")).toContain("full, scan");
  const { path } = (await backups.list("db")).at(-1) ?? {};
  await expect.poll(async () => (await backups.list("db")).at(-1)?.state, soon).toBe("verified");
  await backups.site.sh(`printf x | dd of=${path}/vda.qcow2 bs=1 seek=65550 conv=notrunc`);
  expect(await backups.refusal("restore db --yes")).toContain("vda.qcow2 does not match its digest");
  expect(await backups.images("db")).toEqual([`${nasPath}/db-0.qcow2`, `${nasPath}/db-1.raw`]);
  expect(await backUp()).toContain("full, scan");
});

test("a deletion keeps a backup on which another is based", async () => {
  const names = (await backups.list("db")).map(({ name }) => name);
  expect(await backups.refusal(`backup delete db ${names[0]} --yes`)).toContain("is based on it");
  expect(await backups.berth(`backup delete db ${names[0]} ${names.at(-2)} --yes`)).toContain(`${names[0]} is kept`);
  await backups.berth(`backup delete db ${names.slice(0, -2).join(" ")} --yes`);
  expect((await backups.list("db")).map(({ name }) => name)).toEqual(names.slice(-1));
  await backups.berth("restore db --yes");
  expect(await backups.blocksOf("db")).toEqual(["1 5 6", "9 5 6"]);
});

test("a guest gets a period of its own", async () => {
  expect(await backups.refusal("set db --backup-every 5m")).toContain("from 15m to 24h");
  await backups.berth("set db --backup-every 15m");
  const older = `s/("createdMs": )[0-9]+/\\1${Date.now() - 3_600_000}/`;
  await backups.site.sh(`sed -i -E '${older}' ${directory}/*/*/*/manifest.json`);
  // The period counts from the daily time, so one begins within a minute.
  const at = new Date(Date.now() + 65_000 + 6 * 3_600_000).toTimeString().slice(0, 5);
  await backups.berth(`backup setup ${directory} --at ${at}`);
  await expect.poll(async () => (await backups.list("db")).length, soon).toBe(2);
});

test("a disk that has shrunk and grown again is read whole", async () => {
  const disk = `<disk type='file'><driver type='raw'/><source file='${nasPath}/cut.raw'/><target dev='vda'/></disk>`;
  await backups.site.sh("truncate -s 1M cut.raw; qemu-io -f raw -c 'write -P 1 0 1M' cut.raw");
  await backups.adopt("cut", disk);
  await backups.berth("backup create cut");
  await backups.onHostOf("cut", "for size in 128K 1M; do virsh blockresize cut vda $size; done");
  await backups.berth("backup create cut");
  expect(await backups.blocksIn(`${(await backups.list("cut")).at(-1)?.path}/vda.qcow2`)).toBe("1 1 0");
});
