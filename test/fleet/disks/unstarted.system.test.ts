import { expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const { on, sh, run, write, contents, contentsOf, runs } = diskSite(
  2,
  [{ name: "db", devices: diskXml("db.raw") }],
  "truncate -s 4M db.raw",
);
const h2 = on("h2");
const cpusOf = (guest: string) => sh(`virsh vcpucount ${guest} --live --active`);

test("a clone that is down can be changed, snapshotted and cloned", async () => {
  await write("db", 1);
  await run("clone db golden --down");
  await run("snapshot list golden");
  await run("set golden --disk 8M");
  await run("snapshot create golden clean");
  await sh("qemu-io -c 'write -P 2 0 1M' golden.qcow2");
  await run("snapshot revert golden clean --yes");
  await run("set golden --cpus 2");
  await run("attach golden --disk 2M");
  await sh("qemu-io -c 'write -P 3 0 1M' golden-vdb.qcow2");
  await run("clone golden web --host h1");
  await runs("web");
  expect([await cpusOf("web"), await contents("web"), await contentsOf("web-vdb.qcow2")]).toEqual([
    "2",
    "01 00",
    "03 00",
  ]);
  expect(await sh("virsh domblkinfo web vda")).toMatch(/Capacity: +8388608/);
});

test("a clone that is down gets its first snapshot on a host of its class, and starts with it", async () => {
  await run("clone db spare --down --host h2");
  expect(await run("snapshot create spare clean --dry-run")).toContain("only h2 knows the snapshot");
  expect(await run("snapshot create spare clean")).not.toContain("is not in the class");
  await run("set spare --up");
  await h2.runs("spare");
  expect(await run("snapshot list spare")).toContain("clean");
  await run("delete spare --disks --yes");
});

test("a first snapshot warns if no host of the guest's class can take it", async () => {
  await run("clone db orphan --down --host h9");
  expect(await run("snapshot create orphan clean")).toContain("h1 is not in the class h9. orphan cannot start until");
  await run("delete orphan --disks --yes");
});

test("a clone has the hardware that its original was given while stopped", async () => {
  await run("stop web");
  await run("set web --cpus 3");
  await run("detach web --disk vdb --yes");
  await run("clone web shop");
  await runs("shop");
  expect(await cpusOf("shop")).toBe("3");
  expect(await sh("virsh domblklist shop")).not.toContain("vdb");
});

test("a deletion includes the disks that the guest has never run with, and frees its name", async () => {
  await run("stop shop");
  await run("attach shop --disk 2M");
  for (const guest of ["golden", "shop"]) await run(`delete ${guest} --disks --yes`);
  expect(await sh("ls")).not.toMatch(/golden|shop/);
  await run("clone db shop --down");
  await run("set shop --disk 8M");
  await run("delete shop --disks --yes");
  expect(await sh("ls")).not.toContain("shop");
});

test("a guest that was imported while off is found on its host, and its deletion keeps the disk with its snapshot", async () => {
  const body = `<name>old</name><memory>32768</memory><os><type>hvm</type></os><devices>${diskXml("old.raw")}</devices>`;
  await h2.sh(`truncate -s 4M old.raw; echo "<domain type='qemu'>${body}</domain>" | virsh define /dev/stdin`);
  await vi.waitFor(() => run("import old --host any --push --yes"), soon);
  await run("set old --cpus 2 --disk 8M");
  await run("snapshot create old first");
  await h2.sh(`qemu-io -c 'write -P 4 0 1M' $(virsh domblklist old | awk '$1 == "vda" { print $2 }')`);
  await run("clone old young --host h1");
  await run("delete old --disks --yes");
  await runs("young");
  expect([await cpusOf("young"), await contents("young")]).toEqual(["2", "04 00"]);
  expect(await contentsOf("old-vda.first.qcow2")).toBe("04 00");
});

test("a running guest gets a new disk, and one that a guest on another host gave up", async () => {
  await sh("mkdir moved");
  await run(`pool add moved dir:${nasPath}/moved`);
  for (const [guest, host] of [
    ["giver", "h1"],
    ["taker", "h2"],
  ] as const) {
    await on(host).sh("ip link add moved0 up type bridge");
    await run(`new ${guest} --pxe --bridge moved0 --memory 64M --cpus 1 --disk 4M --host ${host} --pool moved --push`);
    await on(host).runs(guest);
  }
  await sh("qemu-img create -f qcow2 data.qcow2 4M");
  await run(`attach giver --disk ${nasPath}/data.qcow2`);
  expect(await sh("virsh domblklist giver")).toContain("data.qcow2");
  await run("stop giver");
  await run("detach giver --disk vdb --yes");
  await run("start giver");
  await runs("giver");
  expect(await sh("virsh domblklist giver")).not.toContain("data.qcow2");
  await run("attach taker --disk 2M");
  await run(`attach taker --disk ${nasPath}/data.qcow2`);
  expect(await h2.sh("virsh domblklist taker")).toMatch(/vdb .*vdc .*data\.qcow2/s);
});

test("a stopped guest keeps its snapshots through a rename, and can be changed before its next start", async () => {
  await run("clone db draft --host h1");
  await runs("draft");
  await run("stop draft");
  await run("snapshot create draft first");
  await sh("qemu-io -c 'write -P 5 0 1M' draft.qcow2");
  await run("policy pull /run/site");
  await sh(`cd /run/site; sed -i 's/"draft"/"final"/; s/>draft</>final</' $(grep -rl draft .)`);
  await sh(`cd /run/site; sed -i '/"final"/,/;/ s/"create"/"down"/' $(grep -rl final .)`);
  await run("policy push /run/site --force --yes --wait");
  await expect.poll(() => run("snapshot list final").catch(String), soon).toContain("first");
  await run("clone final copy --host h1");
  await runs("copy");
  expect(await contents("copy")).toBe("05 00");
  expect(await sh("virsh list --all --name")).not.toContain("draft");
  expect(await sh("virsh domstate final")).toBe("shut off");
  await run("snapshot revert final first --yes");
  expect(await contentsOf("draft.qcow2")).toBe("01 00");
});
