/** A restore beside other commands and failures: it harms nothing else, and nothing later undoes it. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskXml } from "../disks/site.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, directory, soon } from "./site.ts";

let backups: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2"] } });
  await backups.site.setUpBackups();
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

const tpm = (version = "2.0") => `<tpm model='tpm-tis'><backend type='emulator' version='${version}'/></tpm>`;
const variablesOf = (guest: string) => `$(virsh dumpxml ${guest} | sed -n 's|.*>\\(/.*\\)</nvram>|\\1|p')`;
const mark = (guest: string, word: string) =>
  backups.onHostOf(guest, `printf ${word} | dd of=${variablesOf(guest)} conv=notrunc`);
const markOf = (guest: string) => backups.onHostOf(guest, `head -c 3 ${variablesOf(guest)}`);
const pidOf = (guest: string) => backups.onHostOf(guest, `cat /run/libvirt/qemu/${guest}.pid`);
const newestPolicy = async () => (await backups.site.agent().rollout()).rollout?.newest?.number;

async function adopt(
  guest: string,
  file: string,
  ...rest: [more?: string, firmware?: "uefi", edit?: (xml: string) => string]
) {
  const [more = "", ...firmware] = rest;
  await backups.site.sh(`cp base/qcow2 ${file}.qcow2`);
  await backups.adopt(guest, diskXml(`${file}.qcow2`) + more, ...firmware);
}

async function restart(guest: string): Promise<void> {
  await backups.berth(`stop ${guest} --yes`);
  await backups.berth(`start ${guest}`);
}

test("`restore --all` leaves a running guest alone whose file was removed", async () => {
  await backups.onAll("mkdir -m 755 /run/images");
  await backups.site.owner.libvirtd.run("cp", `${nasPath}/base/qcow2`, "/run/images/mail.qcow2");
  await backups.adopt("mail", diskXml("/run/images/mail.qcow2"));
  await backups.berth("backup create mail");
  const pid = await pidOf("mail");
  await backups.onHostOf("mail", "rm /run/images/mail.qcow2");
  expect(await backups.refusal("restore --all")).toContain("may still have /run/images/mail.qcow2 open");
  expect(await pidOf("mail")).toBe(pid);
  await backups.berth("delete mail --yes");
});

test("a lost disk that the backup lacks keeps `restore --all` from counting its guest, and `restore` drops it", async () => {
  await adopt("shop", "shop");
  await backups.berth("backup create shop");
  await backups.berth("attach shop --disk 1M").catch(String);
  await restart("shop");
  const images = await backups.images("shop");
  await backups.berth("stop shop --yes");
  await backups.site.sh(`rm ${images.join(" ")}`);
  expect(await backups.refusal("restore --all")).toContain(`${images[1]} is lost, and the backup lacks it`);
  const output = await backups.berth("restore shop --yes");
  expect(output).toMatch(/so shop will not have it.*shop stays stopped by/s);
  expect(output).not.toContain("--undo");
  await backups.berth("start shop");
  expect(await backups.blocksOf("shop")).toEqual(["1 0 0"]);
  await backups.berth("delete shop --disks --yes");
});

test("a deleted guest returns with its whole promise, and no rollback puts it on the disk that was kept", async () => {
  await adopt("wiki", "wiki");
  const attributes =
    'handle => "wiki", depends_on => { "db" }, comment => "Ask first", classes => wiki_outcome, action => wiki_limits,';
  const bodies =
    'body classes wiki_outcome { promise_repaired => { "wiki_changed" }; } body action wiki_limits { expireafter => "7"; }';
  await backups.editPolicy(`s/^ *"wiki"$/& ${attributes}/; s/^body environment_resources wiki$/${bodies} &/`);
  const promise = async () => {
    const found = (await backups.site.agent().snapshot()).policy.promises.find(({ name }) => name === "wiki");
    return found && [found.handle, found.dependsOn, found.comment, found.classes, found.action];
  };
  await expect.poll(async () => (await promise())?.[0], soon).toBe("wiki");
  const [before, number] = [await promise(), await newestPolicy()];
  await backups.berth("backup create wiki");
  await backups.berth("stop wiki --yes");
  await backups.berth("delete wiki --yes");
  expect(await backups.berth("restore wiki")).toContain("was stopped before its deletion, and stays off");
  await expect.poll(promise, soon).toEqual(before);
  await backups.berth("start wiki");
  await backups.site.write("wiki", 0, 3, 1);
  const [image] = await backups.images("wiki");
  for (const option of ["--dry-run", "--wait --yes"]) {
    const output = await backups.berth(`policy rollback --to ${number} ${option}`);
    expect(output).toContain(`keep guest wiki: disk vda stays on ${image}`);
    expect(output).not.toContain("disk vda changes");
  }
  await restart("wiki");
  expect(await backups.blocksOf("wiki")).toEqual(["1 3 0"]);
});

test("a deletion deletes the restored disk, and names the former and the detached ones", async () => {
  await backups.berth("attach wiki --disk 1M").catch(String);
  await restart("wiki");
  const [restored, detached] = await backups.images("wiki");
  await backups.berth("stop wiki --yes");
  await backups.berth("detach wiki --disk vdb");
  await backups.berth("start wiki");
  await backups.berth("stop wiki --yes");
  await backups.berth("restore wiki --yes");
  // A stopped guest can have an outdated definition on a former host, so the storage names the new disk.
  const files = async () => (await backups.site.sh(`ls ${nasPath}/*wiki*.qcow2`)).trim().split("\n").sort();
  const kept = [`${nasPath}/wiki.qcow2`, restored, detached];
  const [unopened] = (await files()).filter((path) => !kept.includes(path));
  await backups.editPolicy(`s|${unopened}|${nasPath}/wiki.qcow2|`);
  const output = await backups.berth("delete wiki --disks --yes");
  for (const path of kept) expect(output).toContain(`${path} is kept, because wiki no longer uses it`);
  expect(output).toContain(`${unopened} is deleted for good`);
  expect(await files()).toEqual(kept.sort());
});

test("a successor that has moved to a pool neither gets the deleted guest's backups nor continues them", async () => {
  await backups.create("blog");
  await backups.berth("backup create blog");
  await backups.berth("delete blog --disks --yes");
  await backups.create("blog");
  await backups.berth("set blog --pool p --yes");
  expect(await backups.refusal("restore blog --yes")).toContain("another guest that has had the name blog");
  await backups.berth("backup create blog");
  const listed = (await backups.list("blog")).map(({ kind, of_present_guest: isOwn }) => [kind, isOwn]);
  expect(listed).toEqual([
    ["full", false],
    ["full", true],
  ]);
  await backups.berth("delete blog --disks --yes");
});

test("a guest keeps its backups when another tool moves its disk, and when it is renamed", async () => {
  const moveTo = async (file: string) => {
    const path = `${nasPath}/${file}.qcow2`;
    await backups.onHostOf("files", `virsh blockcopy files vda ${path} --format qcow2 --wait --pivot --transient-job`);
    await vi.waitFor(() => backups.onAll(`grep -qF ${path} /var/lib/berth/definitions/files.definition`), soon);
  };
  const rename = (from: string, to: string) => `s/^ *"${from}"$/"${to}"/; s|<name>${from}</name>|<name>${to}</name>|`;
  await adopt("files", "files");
  await backups.berth("backup create files");
  await moveTo("interim");
  await backups.site.sh("rm files.qcow2");
  await backups.site.write("files", 0, 3, 1);
  await backups.berth("backup create files");
  await moveTo("files");
  await backups.site.write("files", 0, 4, 1);
  expect((await backups.list("files")).map(({ of_present_guest: isOwn }) => isOwn)).toEqual([true, true]);
  await backups.berth("stop files --yes");
  await backups.editPolicy(rename("files", "papers"));
  await backups.runs("papers");
  expect(await backups.berth("backup list")).not.toContain("papers has no backup");
  await backups.berth("stop papers --yes");
  // The guest cannot start, so its home still has the domain of the former name when the restore begins.
  await backups.site.sh("rm files.qcow2");
  await backups.editPolicy(rename("papers", "archive"));
  await backups.berth("restore --all --yes");
  await backups.runs("archive");
  expect(await backups.blocksOf("archive")).toEqual(["1 3 0"]);
  await backups.berth("delete archive --disks --yes");
});

test("a guest is not restored while policy moves its disk, since an undo would return to the wrong image", async () => {
  await adopt("notes", "notes");
  await backups.berth("backup create notes");
  await backups.site.sh("cp notes.qcow2 early.qcow2");
  await backups.editPolicy("s|/notes.qcow2|/early.qcow2|");
  await vi.waitFor(() => backups.onAll("grep -q early.qcow2 /var/lib/berth/definitions/notes.definition"), soon);
  expect(await backups.refusal("restore notes --yes")).toContain(`moves notes off ${nasPath}/notes.qcow2`);
  await backups.editPolicy("s|/early.qcow2|/notes.qcow2|");
  await backups.berth("stop notes --yes");
  await backups.editPolicy("s|/notes.qcow2|/early.qcow2|");
  expect(await backups.refusal("restore notes --yes")).toContain(`moves notes off ${nasPath}/notes.qcow2`);
  await backups.site.sh("mv notes.qcow2 early.qcow2");
  expect(await backups.refusal("restore notes --yes")).toContain(`moves notes off ${nasPath}/notes.qcow2`);
  await backups.site.sh("mv early.qcow2 notes.qcow2");
  await backups.editPolicy("s|/early.qcow2|/notes.qcow2|");
  await backups.berth("delete notes --disks --yes");
});

test("a restore refuses a disk that a stopped guest is yet to get, and warns of one that it is yet to lose", async () => {
  await adopt("ledger", "ledger");
  await backups.berth("stop ledger --yes");
  await backups.berth("attach ledger --disk 4M");
  await backups.berth("backup create ledger");
  expect(await backups.refusal("restore ledger --yes")).toContain("policy adds the disk vdb at the next start");
  await backups.site.sh("mv ledger.qcow2 ledger.away");
  expect(await backups.refusal("restore --all --yes")).toContain("policy adds the disk vdb at the next start");
  await backups.site.sh("mv ledger.away ledger.qcow2");
  await backups.berth("start ledger");
  await backups.berth("restore ledger --yes");
  await backups.berth("stop ledger --yes");
  await backups.berth("detach ledger --disk vdb --yes");
  const warning = "Policy has detached vdb, so ledger starts without it";
  expect(await backups.berth("restore ledger --undo --dry-run")).toContain(warning);
  await backups.site.sh("rm berth-ledger-vda-*");
  expect(await backups.berth("restore ledger --yes")).toContain(warning);
  await backups.berth("start ledger");
  expect(await backups.images("ledger")).toEqual([expect.stringContaining("berth-ledger-vda-")]);
  await backups.berth("delete ledger --disks --yes");
});

test("a restore that has shut its guest down needs neither the backup storage nor the recovery key", async () => {
  await adopt("safe", "safe", tpm(), "uefi");
  await mark("safe", "old");
  await backups.berth("backup create safe");
  await mark("safe", "new");
  const job = backups.site.gate.trace("safe", { index: 1, step: "stop", moment: "after", count: 1 });
  const restoring = backups.berth("restore safe --yes");
  await expect.poll(() => job.isHeld, soon).toBe(true);
  await backups.site.sh(`mv ${directory} ${directory}.away`);
  job.runTo(undefined);
  await restoring.finally(() => backups.site.sh(`mv ${directory}.away ${directory}`));
  expect(await markOf("safe")).toBe("old");
  await expect
    .poll(
      () =>
        backups.onAll('[ -z "$(ls /var/lib/berth/restores 2>/dev/null)" ]').then(
          () => true,
          () => false,
        ),
      soon,
    )
    .toBe(true);
});

test("a restore refuses firmware state that does not fit the guest's present hardware, before any change", async () => {
  await backups.berth("stop safe --yes");
  await backups.editPolicy("s/version=.2\\.0./version='1.2'/");
  await backups.berth("start safe");
  const [pid, images] = [await pidOf("safe"), await backups.images("safe")];
  expect(await backups.refusal("restore safe --yes")).toContain("its TPM has version 2.0, and the guest's has 1.2");
  expect([await pidOf("safe"), await backups.images("safe")]).toEqual([pid, images]);
  await backups.berth("delete safe --disks --yes");
});

test("a deleted guest gets its UEFI variables at another path if another guest has taken theirs", async () => {
  const path = "/var/lib/libvirt/qemu/nvram/taken_VARS.fd";
  const atPath = (xml: string) => xml.replace(/(<nvram [^>]*)\/>/, `$1>${path}</nvram>`);
  await adopt("one", "one", "", "uefi", atPath);
  await mark("one", "one");
  await backups.berth("backup create one");
  await backups.berth("delete one --disks --yes");
  await adopt("two", "two", "", "uefi", atPath);
  await mark("two", "two");
  expect(await backups.berth("restore one")).toContain(`because two has ${path}`);
  await backups.runs("one");
  expect([await markOf("one"), await markOf("two")]).toEqual(["one", "two"]);
  await backups.editPolicy(`s,/var/lib/libvirt/qemu/nvram/one_VARS-[0-9a-f]+.fd,${path},`);
  await restart("one");
  expect([await markOf("one"), await markOf("two")]).toEqual(["one", "two"]);
});
