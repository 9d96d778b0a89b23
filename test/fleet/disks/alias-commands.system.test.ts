/** Commands must see that a guest uses an image, by whichever path it does. */
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const { fleet, on, run, sh, contentsOf } = diskSite(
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
  await run("policy pull /run/site");
  await sh(`sed -i "/<name>web</ s|</devices>|${diskXml("link.qcow2", "", "vdb")}&|" /run/site/*.cf`);
  await run("policy push /run/site --wait --yes");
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
  await run("policy pull /run/old");
  await sh(`sed -i "/<name>db</ s|</devices>|${diskXml("/run/share/old.raw", "", "vdb")}&|" /run/old/*.cf`);
  await run("policy push /run/old --wait --yes");
  await run("start db");
  await run("stop db --yes");
  await sh("umount /run/share");
  for (const command of ["set db --pool spare", "clone db twin", "snapshot create db one", "set db --disk vdb=16M"])
    expect(await run(command, 6)).toContain("/run/share/old.raw is not the disk that it last wrote");
  await sh(`mount --bind ${nasPath}/export /run/share`);
  await run("set db --pool spare");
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
