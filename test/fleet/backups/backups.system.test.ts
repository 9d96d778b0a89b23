/**
 * Backups and restores of single guests. The tests build on each other.
 * @module-tag exclusive
 */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, directory, soon } from "./site.ts";

let backups: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2", "raw"] }, boot: { disks: ["qcow2"], firmware: "uefi" } });
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

const variables = (guest: string) => `$(virsh dumpxml ${guest} | sed -n 's|.*>\\(/.*\\)</nvram>|\\1|p')`;

test("nothing is backed up before the set-up, which needs one directory on all hosts", async () => {
  expect(await backups.refusal("backup create db")).toContain("backups are not set up");
  await backups.onAll("mkdir /run/own");
  const local = await backups.refusal(`backup setup /run/own --key-file ${backups.keyFile}`);
  expect(local).toMatch(/On h2: .* is missing or unreadable/);
  expect(
    await backups.site.sh(
      `find /run/own /var/lib/berth ${backups.site.fleet.folder} -maxdepth 1 -path '/run/own/*' -o -name '*recovery*'`,
    ),
  ).toBe("");
  await backups.site.setUpBackups();
  await expect.poll(() => backups.berth("status"), soon).toMatch(/Backups +2 pending/);
});

test("running and stopped guests get a full backup, and then increments that qemu-img restores alone", async () => {
  await backups.berth("stop boot --yes");
  await backups.onHostOf("boot", `printf first | dd of=${variables("boot")} conv=notrunc`);
  await backups.berth("backup create");
  await backups.site.write("db", 1, 2, 1);
  await backups.berth("backup create db");
  const [full, increment] = await backups.list("db");
  expect([full?.kind, increment?.kind]).toEqual(["full", "incremental"]);
  expect(await backups.blocksIn(`${full?.path}/vdb.qcow2`)).toBe("1 0 0");
  expect(await backups.blocksIn(`${increment?.path}/vdb.qcow2`)).toBe("1 2 0");
  expect(await backups.site.sh(`find ${directory} -mindepth 1 -perm /077`)).toBe("");
  await expect.poll(() => backups.berth("status"), soon).toMatch(/Backups +2 good/);
});

test("a restore switches a running guest to new disks, on every host, and keeps the old ones", async () => {
  await backups.site.write("db", 0, 3, 2);
  await backups.berth("snapshot create db before");
  const old = await backups.images("db");
  expect(await backups.refusal("restore db")).toContain("--yes");
  await backups.berth("restore db --yes");
  expect(await backups.blocksOf("db")).toEqual(["1 0 0", "1 2 0"]);
  expect(await backups.blocksIn(old[0] ?? "")).toBe("1 0 3");
  expect(await backups.berth("snapshot list db")).not.toContain("before");
  await backups.berth("release db --yes");
  await backups.runs("db");
  expect(await backups.blocksOf("db")).toEqual(["1 0 0", "1 2 0"]);
  await backups.berth("backup create db");
  expect((await backups.list("db")).map(({ kind }) => kind)).toEqual(["full", "incremental", "incremental"]);
});

test("a stopped guest gets its UEFI variables back, and stays stopped", async () => {
  await backups.onHostOf("boot", `printf later | dd of=${variables("boot")} conv=notrunc`);
  await backups.berth("restore boot --pool p --yes");
  expect((await backups.site.locate("boot")).state).toBe("shutoff");
  expect(await backups.onHostOf("boot", `head -qc 5 ${variables("boot")} ${variables("boot")}.former-*`)).toBe(
    "firstlater",
  );
  await backups.berth("start boot");
  expect(await backups.images("boot")).toEqual([expect.stringContaining(`${nasPath}/pool/berth-boot-vda-`)]);
});

test("a copy runs beside its original, from an earlier backup", async () => {
  const [first] = await backups.list("db");
  expect(await backups.refusal("restore db --as copy")).toContain("the class web exists only in the bundle");
  await backups.berth(`restore db --backup ${first?.name} --as copy --host h2|h3`);
  await backups.runs("copy");
  expect(await backups.blocksOf("copy")).toEqual(["1 0 0", "1 0 0"]);
  expect(await backups.blocksOf("db")).toEqual(["1 0 0", "1 2 0"]);
  await backups.berth("delete copy --disks --yes");
});

test("a deleted guest comes back as it was, and a new guest of its name does not take its backups over", async () => {
  const createBlog = () => backups.create("blog");
  await createBlog();
  await backups.site.write("blog", 0, 5, 1);
  await backups.berth("backup create blog");
  await backups.berth("delete blog --disks --yes");
  await createBlog();
  expect(await backups.berth("backup list")).toContain("blog has no backup yet");
  expect(await backups.refusal("restore blog --yes")).toContain("another guest that has had the name blog");
  await backups.berth("restore blog --as old");
  await backups.runs("old");
  expect(await backups.onHostOf("old", "virsh dumpxml old")).toContain("<link state='down'/>");
  await backups.berth("delete blog --disks --yes");
  await backups.berth("restore blog");
  await backups.runs("blog");
  expect(await backups.blocksOf("blog")).toEqual(["250 5 0"]);
  await backups.berth("backup create blog");
  expect((await backups.list("blog")).map(({ of_present_guest: isOwn }) => isOwn)).toEqual([true, true]);
  for (const guest of ["old", "blog"]) await backups.berth(`delete ${guest} --disks --yes`);
});

test("a damaged backup is reported, replaces no disk, and is not continued", async () => {
  const [[full], before] = [await backups.list("db"), await backups.images("db")];
  await backups.site.sh(`printf rot | dd of=${full?.path}/vda.qcow2 bs=1 seek=200000 conv=notrunc`);
  expect(await backups.refusal("restore db --yes")).toContain("vda.qcow2 does not match its digest");
  expect(await backups.images("db")).toEqual(before);
  expect(await backups.refusal("backup verify db")).toContain("backups are damaged");
  await expect.poll(() => backups.findings(), soon).toContain("BACKUP_DAMAGED: db");
  await backups.berth("backup create db");
  expect((await backups.list("db")).map(({ kind, state }) => `${kind} ${state}`).slice(-2)).toEqual([
    "incremental damaged",
    "full unverified",
  ]);
});

test("a backup that hangs yields to a command and to a move, and is repeated on the next host", async () => {
  const count = (await backups.list("db")).length;
  using hanging = backups.hangCopies();
  const backup = backups.site.client(backups.site.fleet.host("h3")).run("backup create db");
  await expect.poll(() => backups.isExported("db"), soon).toBe(true);
  await backups.site.write("db", 0, 6, 2);
  await backups.berth("snapshot create db during");
  await backups.berth("snapshot delete db during --yes");
  await expect.poll(() => backups.isExported("db"), soon).toBe(true);
  const { host } = await backups.site.locate("db");
  await backups.berth("move db");
  expect((await backups.site.locate("db")).host).not.toBe(host);
  await expect.poll(() => backups.isExported("db"), soon).toBe(true);
  hanging[Symbol.dispose]();
  expect(await backup).toMatchObject({ code: 0 });
  const all = await backups.list("db");
  expect(all).toHaveLength(count + 1);
  expect(await backups.blocksIn(`${all.at(-1)?.path}/vda.qcow2`)).toBe("1 0 6");
});

test("a stopped guest starts during its backup, which then shows the running guest", async () => {
  await backups.berth("stop boot --yes");
  using hanging = backups.hangCopies();
  const backup = backups.site.client(backups.site.fleet.host("h3")).run("backup create boot");
  await expect.poll(() => backups.onHostOf("boot", "pgrep -c qemu-nbd || true"), soon).toBe("1");
  await backups.berth("start boot");
  await backups.site.write("boot", 0, 7, 1);
  await expect.poll(() => backups.isExported("boot"), soon).toBe(true);
  hanging[Symbol.dispose]();
  expect(await backup).toMatchObject({ code: 0 });
  expect(await backups.site.sh(`ls ${directory}/*/*/*/ -d | grep -vc hosts`)).toBe(
    await backups.site.sh(`ls ${directory}/*/*/*/manifest.json | wc -l`),
  );
});

test("the export of a killed agent ends, and so does one whose scratch space runs short", async () => {
  const { host = backups.site.owner } = await backups.site.locate("db");
  await backups.onAll("mkdir /run/scratch; mount -t tmpfs -o size=100M,mode=755 scratch /run/scratch");
  await backups.berth(`backup setup ${directory} --scratch /run/scratch`);
  using _hanging = backups.hangCopies();
  const terminal = backups.site.client(backups.site.signer);
  const killed = terminal.run("backup create db");
  await expect.poll(() => backups.isExported("db"), soon).toBe(true);
  host.daemon("agent").signal("SIGKILL");
  await expect.poll(() => backups.isExported("db"), soon).toBe(false);
  await host.start("agent");
  expect((await killed).output).toContain("interrupted");

  const short = terminal.run("backup create db");
  await expect.poll(() => backups.isExported("db"), soon).toBe(true);
  await host.libvirtd.run("fallocate", "-l", "60M", "/run/scratch/other");
  expect((await short).output).toContain("/run/scratch has only");
  expect(await backups.isExported("db")).toBe(false);
  await backups.site.write("db", 0, 8, 2);
  expect((await backups.blocksOf("db"))[0]).toBe("1 0 8");
});
