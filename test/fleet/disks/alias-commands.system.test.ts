/** Commands must see that a guest uses an image, by whichever path it does. */
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const { fleet, on, run, sh, write, contents, contentsOf } = diskSite(
  3,
  [
    { name: "db", devices: diskXml("db.qcow2") },
    { name: "web", devices: diskXml("web.qcow2") },
    { name: "gold", devices: diskXml("real/gold.qcow2") },
  ],
  `mkdir -m 777 real; ln -s real linked; ln -s db.qcow2 link.qcow2
  for name in db web real/gold; do qemu-img create -f qcow2 $name.qcow2 4M; done; chmod 666 real/*`,
);

function addGuest(name: string, file: string) {
  const [first] = fleet().promises;
  fleet().setPolicy([...fleet().promises, { ...first, name, devices: diskXml(file) }]);
}

async function editPolicy(script: string) {
  await sh("rm -rf /run/edited");
  await run("policy pull /run/edited");
  await sh(`sed -i "${script}" /run/edited/*.cf`);
  await run("policy push /run/edited --wait --yes");
}

/** Adds a guest on h1 to a policy that was pushed. */
async function addPushed(name: string, file: string, { state = "running", further = "", host = "h1" } = {}) {
  const xml = `<domain type='qemu'><name>${name}</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>`;
  await sh(
    `echo "${xml}<devices>${diskXml(file)}${further}</devices></domain>" > /run/added.xml; virsh define /run/added.xml`,
  );
  if (state === "running") await sh(`virsh start ${name}`);
  await run(`import ${name} --host ${host} --push --yes`);
  if (state === "running") await on("h1").runs(name);
}

test("a guest does not get its own disk by another path", async () => {
  expect(await run(`attach gold --disk ${nasPath}/linked/gold.qcow2`, 6)).toContain("already an image of its disk vda");
});

test("a guest on a hard link to another guest's disk is not offered `accept-data`", async () => {
  await sh("ln db.qcow2 hard.qcow2");
  addGuest("twin", "hard.qcow2");
  await expect.poll(() => run("explain twin"), soon).toContain("give it a copy");
  expect(await run("explain twin")).not.toContain("accept-data");
  fleet().setPolicy(fleet().promises.filter(({ name }) => name !== "twin"));
});

test("a template neither starts nor loses its image while a guest is built on it by another path", async () => {
  await run("stop gold --yes");
  await sh(`qemu-img create -f qcow2 -F qcow2 -b ${nasPath}/linked/gold.qcow2 copy.qcow2; chmod 666 copy.qcow2`);
  addGuest("copy", "copy.qcow2");
  await expect.poll(() => run("get guests copy"), soon).toMatch(/copy +h. +running/);
  await run("policy push /etc/berth/policy --wait --yes");
  await run("stop copy --yes");
  for (const command of ["snapshot create gold one", "set gold --disk 16M"])
    expect(await run(command, 6)).toContain("is a backing image of copy");
  await run("start gold --no-wait");
  await expect.poll(() => run("explain gold"), soon).toContain("is a backing image of copy");
  expect(await run("delete gold --disks --yes")).toContain("copy uses it");
  expect(await contentsOf("copy.qcow2")).toBe("00");
});

test("no command on a stopped guest changes another guest's disk that policy has given to it", async () => {
  await editPolicy(`/<name>web</ s|</devices>|${diskXml("link.qcow2", "", "vdb")}&|`);
  await run("stop web db --yes");
  const before = await sh("sha256sum db.qcow2");
  for (const command of ["snapshot create web one", "set web --disk vdb=16M"])
    expect(await run(command, 6)).toContain(`is the same image as ${nasPath}/db.qcow2`);
  expect(await sh("sha256sum db.qcow2")).toBe(before);
  await run("detach web --disk vdb");
  await run("snapshot create web one");
});

test("no command takes an old copy under an unmounted share for a stopped guest's disk", async () => {
  await sh("mkdir -m 777 export spare; truncate -s 4M export/old.raw; chmod 666 export/old.raw");
  await run(`pool add spare dir:${nasPath}/spare`);
  await sh(`mkdir /run/share; truncate -s 4M /run/share/old.raw; mount --bind ${nasPath}/export /run/share`);
  await editPolicy(`/<name>db</ s|</devices>|${diskXml("/run/share/old.raw", "", "vdb")}&|`);
  await run("start db");
  await run("stop db --yes");
  await sh("umount -l /run/share");
  for (const command of ["set db --pool spare", "clone db twin", "snapshot create db one", "set db --disk vdb=16M"])
    expect(await run(command, 6)).toContain("/run/share/old.raw is not the disk that it last wrote");
  await sh(`mount --bind ${nasPath}/export /run/share`);
  await run("set db --pool spare");
});

test("the base of a disk that another guest has left is neither merged into nor deleted", async () => {
  await sh("mkdir -m 777 images; truncate -s 4M images/base.raw; chmod 666 images/base.raw");
  await addPushed("base", "images/base.raw");
  await run("set base --shutdown-timeout 1s");
  await run("stop base --yes");
  await run("snapshot create base one");
  await sh(`qemu-img create -f qcow2 -F raw -b ${nasPath}/images/base.raw left.qcow2; chmod 666 left.qcow2`);
  await addPushed("mover", "left.qcow2");
  await run("set mover --pool spare");
  const user = `the former disk ${nasPath}/left.qcow2 of mover uses`;
  await expect.poll(() => run("delete base --disks --dry-run"), soon).toContain(user);
  expect(await run("snapshot delete base one --yes", 6)).toContain(user);
  await sh("touch images/base.raw");
  expect(await run("delete base --disks --dry-run")).toContain(user);
  await sh("rm left.qcow2");
  await run("snapshot delete base one --yes");
});

test("a running guest gets no snapshot while its link leads to another file than it has open", async () => {
  await sh("truncate -s 4M first.raw second.raw; chmod 666 *.raw; ln -s first.raw turned.raw");
  await addPushed("turned", "turned.raw");
  await sh("ln -sfn second.raw turned.raw");
  await expect
    .poll(() => berth(fleet().host("h1"), "snapshot create turned one --dry-run"), soon)
    .toMatchObject({
      stderr: expect.stringContaining("is no longer the file that turned has open"),
    });
  await sh("ln -sfn first.raw turned.raw");
  await run("set turned --shutdown-timeout 1s");
  await run("stop turned --yes");
  await editPolicy("s|turned.raw|first.raw|");
  for (const command of ["create turned two", "revert turned one --yes"])
    expect(await run(`snapshot ${command}`, 6)).toContain(`vda of turned moves to ${nasPath}/first.raw`);
});

test("a rollback starts no guest on the original of a disk that policy has moved", async () => {
  await sh("truncate -s 4M before.raw; chmod 666 before.raw");
  await addPushed("mobile", "before.raw");
  await run("set mobile --shutdown-timeout 1s");
  await run("stop mobile --yes");
  await run("start mobile");
  await run("stop mobile --yes");
  await sh("cp -p before.raw after.raw");
  await editPolicy("s|before.raw|after.raw|");
  await run("start mobile");
  await write("mobile", 7);
  await run("policy rollback --wait --yes");
  await run("stop mobile --yes");
  await run("start mobile --no-wait");
  await expect.poll(() => run("explain mobile"), soon).toContain(`${nasPath}/before.raw is outdated`);
  await sh("cp after.raw before.raw");
  await run("retry mobile");
  await on("h1").runs("mobile");
  expect(await contents("mobile")).toBe("07 00");
});

test("a rollback starts no guest on the original of a block copy that policy has followed", async () => {
  await sh(`virsh blockcopy mobile vda ${nasPath}/pivoted.raw --format raw --wait --pivot --transient-job`);
  await expect.poll(() => sh("cat /var/lib/berth/definitions/mobile*"), soon).toMatch(/before\.raw\W+is\W+stated/);
  await editPolicy("s|before.raw|pivoted.raw|");
  await expect.poll(() => sh("cat /var/lib/berth/definitions/mobile*"), soon).toMatch(/before\.raw\W+is\W+left/);
  await write("mobile", 8);
  await run("policy rollback --wait --yes");
  await run("stop mobile --yes");
  await sh("touch before.raw");
  await run("start mobile --no-wait");
  await expect.poll(() => run("explain mobile"), soon).toContain(`${nasPath}/pivoted.raw, which has other content`);
  await editPolicy("s|before.raw|pivoted.raw|");
  await run("retry mobile");
  await on("h1").runs("mobile");
  expect(await contents("mobile")).toBe("08 00");
});

test("policy moves no disk to a copy that was made before the guest's last write", async () => {
  await sh("cp pivoted.raw early.raw; chmod 666 early.raw");
  await write("mobile", 9);
  await editPolicy("s|pivoted.raw|early.raw|");
  await run("stop mobile --yes");
  await run("start mobile --no-wait");
  await expect.poll(() => run("explain mobile"), soon).toContain(`${nasPath}/early.raw is outdated`);
  await sh("cp pivoted.raw early.raw");
  await run("retry mobile");
  await on("h1").runs("mobile");
  expect(await contents("mobile")).toBe("09 00");
});

test("policy moves the disk of a guest that is stopped right after its import", async () => {
  await sh("truncate -s 4M fresh.raw; chmod 666 fresh.raw");
  await addPushed("fresh", "fresh.raw");
  await expect.poll(() => sh("cat /var/lib/berth/definitions/fresh*"), { timeout: 10_000 }).toContain('"stated"');
  await run("stop fresh --no-wait --yes");
  await sh("virsh destroy fresh");
  await run("stop fresh --yes");
  await sh("cp -p fresh.raw elsewhere.raw");
  await editPolicy("s|fresh.raw|elsewhere.raw|");
  await run("start fresh");
  expect(await sh("virsh domblklist fresh")).toContain("elsewhere.raw");
});

test("a snapshot is deleted from the copy to which policy has moved its disk", async () => {
  const snapshotsIn = (file: string) => sh(`qemu-img snapshot -U -l ${file} | awk 'NR > 2 { print $2 }' | xargs`);
  await sh("qemu-img create -f qcow2 packed.qcow2 4M; chmod 666 packed.qcow2");
  await addPushed("packed", "packed.qcow2");
  await run("set packed --shutdown-timeout 1s");
  for (const name of ["one", "two"]) await run(`snapshot create packed ${name}`);
  await write("packed", 4);
  await run("stop packed --yes");
  await sh("cp -p packed.qcow2 carried.qcow2");
  await editPolicy("s|packed.qcow2|carried.qcow2|");
  await run("start packed");
  expect(await run("snapshot list packed")).toContain("incomplete");
  await run("snapshot delete packed one --yes");
  expect(await snapshotsIn("carried.qcow2")).toBe("two");
  await run("stop packed --yes");
  await run("snapshot delete packed two --yes");
  expect([await snapshotsIn("carried.qcow2"), await snapshotsIn("packed.qcow2")]).toEqual(["", "one two"]);
  await run("start packed");
  expect(await contents("packed")).toBe("04 00");
});

test("a copy under another target and file name is still a copy, and the forecast knows that it is outdated", async () => {
  await sh("truncate -s 4M split.raw split-data.raw; chmod 666 split*");
  await addPushed("split", "split.raw", { further: diskXml("split-data.raw", "", "vdb"), host: "any" });
  await run("set split --shutdown-timeout 1s");
  await sh("cp -p split-data.raw big.raw");
  await write("split", 5, "0 1M", 1);
  await editPolicy("/<name>split</,/<.devices>/ { s|split-data.raw|big.raw|; s|vdb|vdc|; }");
  const forecast = async () => (await berth(fleet().host("h1"), "plan --without h1 -o json")).stdout;
  await expect.poll(forecast, soon).toContain(`${nasPath}/big.raw is outdated`);
  expect(await sh("virsh domblklist split")).toContain("split-data.raw");
  await run("stop split --yes");
  await run("start split --no-wait");
  await expect.poll(() => run("explain split"), soon).toContain(`${nasPath}/big.raw is outdated`);
  await sh("cp split-data.raw big.raw");
  await run("retry split");
  await expect.poll(() => run("get guests split"), soon).toMatch(/split +h. +running/);
});

test("a guest that is down is not brought up on another guest's disk", async () => {
  await addPushed("double", "second.raw");
  await addPushed("shadow", "second.raw", { state: "down" });
  expect(await run("set shadow --up", 1)).toContain("are promised with the same writable disk");
});

test("the first disk of a guest in a pool is not detached while its host is dead", async () => {
  await sh("mkdir -m 777 main");
  await on("h3").sh("ip link add br0 up type bridge");
  await run(`pool add main dir:${nasPath}/main`);
  await run("new app --pool main --pxe --bridge br0 --memory 64M --cpus 1 --disk 4M --host h3 --push");
  await on("h3").runs("app");
  await run("stop app --yes");
  await fleet().host("h3").powerCut();
  await expect.poll(() => run("get hosts h3"), soon).not.toMatch(/h3 +voter +up/);
  expect(await run("detach app --disk vda", 6)).toContain("vda is the first disk of app");
});
