/** Runs another tool's backup, and restores its result after each change. The tests depend on their order. */

import { expect, test } from "vitest";
import { backupTool } from "../../support/backup-tool.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const script = `${backupTool} /run/backup 0`;
const { sh, run, write, contents, contentsOf, runs } = diskSite(
  1,
  [{ name: "web", devices: diskXml("web.qcow2") }],
  "qemu-img create -f qcow2 web.qcow2 4M; mkdir /run/backup /run/bin",
);

const chain = () => sh("readlink /run/backup/web/current");
const backUp = () => sh(`rm -f /run/backup/web/last; ${script}`);

async function restored(): Promise<string> {
  await sh("rm -rf restored; virtnbdrestore -i /run/backup/web/current/ -d vda -o $PWD/restored");
  return contentsOf("restored/web.qcow2");
}

test("an incremental backup continues the chain, beside the directories that a power cut has left", async () => {
  await sh("for name in db we web2; do mkdir -m 700 /var/lib/libvirt/qemu/domain-$(virsh domid web)-$name; done");
  await write("web", 1);
  await backUp();
  const first = await chain();
  await write("web", 2, "1M 1M");
  await backUp();
  expect([await chain(), await restored()]).toEqual([first, "01 02 00"]);
});

test("a backup after the disk has grown has the writes beyond the old size", async () => {
  await run("set web --disk 8M");
  await write("web", 3, "7M 1M");
  await backUp();
  expect(await restored()).toBe("01 02 00 03");
});

test("a backup after a revert, which a hold allows, has the reverted data", async () => {
  await run("hold guest/web --for 10m");
  await run("snapshot create web before");
  await write("web", 4);
  await backUp();
  expect(await restored()).toBe("04 02 00 03");
  await run("snapshot revert web before --yes");
  await run("hold guest/web --end");
  await runs("web");
  await backUp();
  expect(await restored()).toBe("01 02 00 03");
});

test.each([
  ["TERM", 5, /None/],
  ["KILL", 6, /Backup/],
])("a run that SIG%s ends leaves the last backup, and the next run succeeds", async (signal, byte, job) => {
  const before = await restored();
  await write("web", byte);
  // This wrapper signals the script's process group at a fixed point: once libvirt's job has begun.
  await sh(`printf '#!/bin/sh\\n/usr/bin/virtnbdbackup --startonly "$@"; kill -${signal} 0\\n' > /run/bin/virtnbdbackup
    chmod +x /run/bin/virtnbdbackup; rm -f /run/backup/web/last; ! PATH=/run/bin:$PATH setsid -w ${script}`);
  expect(await sh("virsh domjobinfo web")).toMatch(job);
  expect(await restored()).toBe(before);
  await backUp();
  expect(await restored()).toBe(await contents("web"));
});

test("the manual's restore keeps the old disk, and the lost snapshot is refused", async () => {
  const saved = await restored();
  await write("web", 7, "0 8M");
  expect(await run("stop web")).toContain("powered off by force, without a clean shutdown: web.");
  expect(await run("stop web")).not.toContain("by force");
  await sh("chmod --reference=web.qcow2 restored/web.qcow2 && mv --backup=numbered restored/web.qcow2 .");
  await run("start web");
  await runs("web");
  await run("snapshot revert web before --yes", 6);
  expect([await contents("web"), await contentsOf("web.qcow2.~1~")]).toEqual([saved, "07"]);
  await write("web", 8);
  await backUp();
  expect(await restored()).toBe("08 02 00 03");
});

test("a backup of images succeeds although libvirt ends its job late", async () => {
  // A failing `head` selects that method, as root_squash does. This virsh ends the job only after one more query.
  await sh(`mkdir /run/late; cd /run/late; ln -s /bin/false head
    echo '#!/bin/sh
      if [ $1 = domjobabort ] && mkdir /run/late/asked; then exit; fi
      /usr/bin/virsh "$@" > /run/late/$$ || exit
      if [ $1 = backup-dumpxml ]; then while /usr/bin/virsh domjobabort web; do :; done; fi
      cat /run/late/$$' > virsh
    chmod +x virsh; rm -f /run/backup/web/last; PATH=/run/late:$PATH ${script}`);
  expect(await contentsOf("/run/backup/web/current/vda.qcow2")).toBe(await contents("web"));
  expect(await sh("virsh domjobinfo web")).toMatch(/None/);
});

const job = () => sh("virsh domjobinfo web");
const withScratch = (path = "/run/none") =>
  `rm -f /run/backup/web/last; ! SCRATCH_DIR=/run/scratch PATH=${path}:$PATH setsid -w ${script} 2>&1`;

test("a backup does not begin if the guest could fill the scratch space", async () => {
  await sh("mkdir /run/scratch; mount -t tmpfs -o size=4M tmpfs /run/scratch");
  expect(await sh(withScratch())).toContain("/run/scratch has only 4 MiB free");
});

test.each([
  ["virtnbdbackup", '/usr/bin/virtnbdbackup --startonly "$@" || exit', 9],
  ["qemu-img", "", 3],
])(
  "a copy by %s ends and fails once the scratch space runs short, and the guest loses no write",
  async (tool, begin, byte) => {
    const before = await chain();
    // This copy lasts as long as libvirt's job, and then claims success.
    await sh(`mount -o remount,size=32M /run/scratch; mkdir /run/slow-${tool}; cd /run/slow-${tool}
    echo '#!/bin/sh
      ${begin}
      while virsh backup-dumpxml web > /dev/null; do sleep 0.2; done' > ${tool}
    chmod +x ${tool}; [ ${tool} = virtnbdbackup ] || ln -s /bin/false head`);
    const output = sh(withScratch(`/run/slow-${tool}`));
    await expect.poll(job, soon).toMatch(/Backup/);
    await write("web", byte);
    await sh("mount -o remount,size=4M /run/scratch");
    await expect.poll(job, soon).toMatch(/None/);
    await write("web", byte, "1M 7M");
    expect(await output).toContain("could fail the writes of web");
    expect(await contents("web")).toBe(`0${byte}`);
    expect(await chain()).toBe(before);
    expect(await sh("ls /run/scratch")).toBe("");
  },
);

test("--end-jobs ends the job of a killed run", async () => {
  await sh(`mount -o remount,size=32M /run/scratch; ${withScratch("/run/bin")}`);
  expect(await job()).toMatch(/Backup/);
  await sh(script.replace("/run/backup 0", "--end-jobs"));
  expect(await job()).toMatch(/None/);
});
