/** What backups assume of their storage, of their own files and of a guest's definition. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskXml } from "../disks/site.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, soon } from "./site.ts";

const point = "/run/backup";
let backups: BackupSite;

const onOwner = async (script: string) => (await backups.site.owner.libvirtd.run("sh", "-ec", script)).stdout;
const lastOf = async (guest: string) => (await backups.list(guest)).at(-1)?.path ?? "";
const setUp = (options: string) => `backup setup ${options} --key-file ${backups.keyFile}`;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2"] } });
  await backups.site.sh("mkdir backup");
  await backups.onAll(`mkdir ${point}; mount --bind ${nasPath}/backup ${point}`);
  await backups.berth(setUp(`${point} --at ${(new Date().getHours() + 12) % 24}:00`));
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

test("a host without the mount writes nothing below the mount point, whichever host repeats the set-up", async () => {
  const marker = () => backups.site.sh("cat backup/*/berth-backups.json");
  const before = await marker();
  // An agent may be reading the directory, which makes an ordinary unmount fail.
  await backups.site.sh(`umount -l ${point}`);
  await onOwner(`umount -l ${point}`);
  expect(await backups.refusal(setUp(`${point} --keep-days 60`))).toMatch(/On h1: .*On h2: (?!.*On h3)/s);
  expect(await backups.refusal("backup create db --dry-run")).toContain("mount the backup storage");
  expect([await backups.site.sh(`ls -A ${point}`), await onOwner(`ls -A ${point}`), await marker()]).toEqual([
    "",
    "",
    before,
  ]);
});

test("a folder that another set-up has left below the mount point gets no backup", async () => {
  const folder = `${point}/${(await backups.site.sh("ls backup")).trim()}`;
  await onOwner(`mkdir ${folder}; echo '{"version":1,"stamp":"refused"}' > ${folder}/berth-backups.json`);
  expect(await backups.refusal("backup create db")).toContain("is not on the storage that was set up");
  expect(await onOwner(`ls -A ${folder}`)).toBe("berth-backups.json\n");
  await backups.onAll(`mountpoint -q ${point} || mount --bind ${nasPath}/backup ${point}`);
});

test.each([
  ["--scratch /run/absent", "does not exist"],
  ["--scratch /run/closed", "is closed to QEMU's user"],
  [`--scratch ${nasPath}`, "is not on a local disk"],
  ["--at 2am", '--at: "2am"'],
  ["--keep-months 2000", '--keep-months: "2000"'],
])("the set-up refuses %s", async (option, message) => {
  await backups.onAll("mkdir -p -m 700 /run/closed");
  expect(await backups.refusal(setUp(`${point} ${option}`))).toContain(message);
});

test("the set-up refuses a share that other users can read unless that is accepted, and status reports a later one", async () => {
  await backups.site.sh("mkdir smb");
  const mount = (options: string) =>
    backups.onAll(
      `mkdir -p /run/smb; umount -l /run/smb || true; bindfs -o attr_timeout=0,entry_timeout=0 ${options} ${nasPath}/smb /run/smb`,
    );
  await mount("--perms=0755 --chmod-ignore");
  expect(await backups.refusal(setUp("/run/smb"))).toContain("other users of h1, h2, h3 could read");
  expect(await backups.site.sh("ls -A smb")).toBe("");
  await mount("");
  await backups.berth(setUp("/run/smb"));
  await mount("--perms=0755 --chmod-ignore");
  await backups.berth("backup create db");
  await expect.poll(() => backups.findings(), soon).toContain("BACKUP_EXPOSED");
  await backups.berth(setUp("/run/smb --allow-other-readers"));
  await expect.poll(() => backups.findings(), soon).not.toContain("BACKUP_EXPOSED");
  await backups.berth(setUp(point));
});

test("a key is written only with a passphrase where other users could read it", async () => {
  await backups.site.sh("echo secret > passphrase");
  for (const command of ["fleet key export", "fleet backup", `backup setup ${point} --key-file`])
    expect(await backups.refusal(`${command} /run/smb/key`)).toContain("other users could read /run/smb/key");
  expect(await backups.site.sh("ls smb")).not.toContain("key");
  await backups.berth(`fleet key export /run/smb/key --passphrase-file ${nasPath}/passphrase`);
  expect(await backups.site.sh("cat smb/key")).toContain('"sealed"');
});

test("no command and no policy makes a backup's file a disk, a medium or a base image", async () => {
  await backups.berth("backup create db");
  const image = `${await lastOf("db")}/vda.qcow2`;
  await backups.site.sh(`ln -s ${image} link.qcow2; qemu-img create -f qcow2 -b ${image} -F qcow2 above.qcow2`);
  const hardware = `--ssh-key ${nasPath}/base/key.pub --bridge br0 --push`;
  const lines = [image, `${nasPath}/link.qcow2`, `${nasPath}/above.qcow2`].map((path) => `attach db --disk ${path}`);
  for (const line of [...lines, `attach db --cdrom ${image}`, `new web --image ${image} ${hardware}`])
    expect(await backups.refusal(line)).toContain("belongs to a backup");

  await backups.site.sh(`cp base/qcow2 app.qcow2; chmod -R a+rX backup`);
  await backups.adopt("app", diskXml("app.qcow2"));
  await backups.editPolicy(`/<name>app</,/<\\/devices>/ s,</devices>,${diskXml("link.qcow2", "", "vdb")}&,`);
  await backups.berth("stop app --yes");
  await backups.berth("start app --no-wait");
  await expect.poll(() => backups.berth("explain app"), soon).toContain("belongs to a backup");
  await backups.berth("delete app --disks --yes");
  await backups.site.sh("chmod -R go-rwx backup/*");
  await backups.berth("backup verify db");
});

test("a deletion keeps a backup's file that its guest has had as a disk", async () => {
  const source = `${await lastOf("db")}/vda.qcow2`;
  const image = source.replace(point, `${nasPath}/carried`);
  // An import refuses a backup's file, so the rest of the directory arrives after it.
  await backups.site.sh(`install -D -m 644 ${source} ${image}`);
  await backups.adopt("early", diskXml(image));
  await backups.site.sh(`cp -rn ${point}/. carried`);
  expect(await backups.berth("delete early --disks --yes")).toContain(
    `${image} is kept, because it belongs to a backup`,
  );
  await backups.site.sh(`test -f ${image}; rm -r carried`);
});

test("a copy of the directory is restored once it is complete, also by the name of the fleet's folder", async () => {
  const image = `${await lastOf("db")}/vda.qcow2`;
  const copied = image.replace(point, `${nasPath}/copy`);
  await backups.site.sh(`cp -a ${point} copy; rm ${copied}`);
  expect(await backups.refusal(`restore db --from ${nasPath}/copy --yes`)).toContain("vda.qcow2 is missing");
  expect(await backups.refusal(`backup verify --from ${nasPath}/copy`)).toContain("vda.qcow2 is missing");
  await backups.site.sh(`cp -a ${image} ${copied}`);
  await backups.berth(`restore db --from ${copied.split("/").slice(0, -3).join("/")} --yes`);
  expect(await backups.berth(`backup list db --from ${nasPath}/copy`)).not.toContain("damaged");
});

test("a guest's folder may be a link, unless that leads to an empty mount point", async () => {
  const folder = (await lastOf("db")).replace(/\/[^/]+$/, "");
  await backups.site.sh(`mv ${folder} larger; ln -s ${nasPath}/larger ${folder}`);
  await backups.berth("backup create db");
  expect((await backups.list("db")).map(({ kind }) => kind)).toEqual(["full", "incremental"]);
  await backups.site.sh("mv larger away; mkdir larger");
  expect(await backups.refusal("backup create db")).toContain("leads to no backup");
  await backups.site.sh("rmdir larger; mv away larger");
});

const store = (file: string) =>
  `<backingStore type='file'><format type='qcow2'/><source file='${nasPath}/${file}'/><backingStore/></backingStore>`;
const overlayOn = (base: string) =>
  `qemu-img create -f qcow2 ${base && `-u -b ${nasPath}/${base} -F qcow2`} $G.qcow2 1M`;
const slice = "<slices><slice type='storage' offset='65536' size='1048576'/></slices>";

test.each([
  [
    "other",
    `cp base/qcow2 old.qcow2; qemu-img convert -O qcow2 base/halt new.qcow2; ${overlayOn("new.qcow2")}`,
    diskXml("other.qcow2", store("old.qcow2")),
    "1 2 0",
  ],
  ["unnamed", overlayOn(""), diskXml("unnamed.qcow2", store("old.qcow2")), "1 2 0"],
  ["ended", overlayOn("old.qcow2"), diskXml("ended.qcow2", "<backingStore/>"), "0 2 0"],
  [
    "sliced",
    "head -c 64K /dev/urandom > $G.raw; cat base/raw >> $G.raw",
    diskXml("sliced.raw").replace("raw'/><target", `raw'>${slice}</source><target`),
    "1 2 0",
  ],
])(
  "the backup, the clone and the move of the stopped guest %s have what its QEMU reads",
  async (guest, script, disk, blocks) => {
    await backups.site.sh(`G=${guest}; ${script}`);
    await backups.adopt(guest, disk);
    await backups.site.write(guest, 0, 2, 1);
    const found = [];
    for (const line of [`backup create ${guest}`, `stop ${guest} --yes`, `backup create ${guest}`])
      await backups.berth(line);
    for (const { path } of await backups.list(guest)) found.push(await backups.blocksIn(`${path}/vda.qcow2`));
    await backups.berth(`clone ${guest} ${guest}2 --down`);
    found.push(await backups.blocksIn(`${nasPath}/${guest}2.qcow2`));
    const growth = await backups.site.client(backups.site.signer).run(`set ${guest} --disk 2M --yes`);
    expect(growth.output).toContain(guest === "sliced" ? "only a part of its file" : "grows from");
    await backups.berth(`set ${guest} --pool p --yes`);
    found.push(...(await backups.blocksOf(guest)));
    expect(found).toEqual(Array(4).fill(blocks));
  },
);

test("a running guest with & and % in its name is backed up", async () => {
  await backups.site.sh("cp base/qcow2 odd.qcow2");
  await backups.adopt("R&D%20", diskXml("odd.qcow2"));
  await backups.berth("backup create R&D%20");
  expect(await backups.blocksIn(`${await lastOf("R&D%20")}/vda.qcow2`)).toBe("1 0 0");
});
