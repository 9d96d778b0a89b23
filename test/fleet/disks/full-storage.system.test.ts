import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const { fleet, sh, run, runs, contents } = diskSite(
  1,
  [{ name: "sparse", devices: diskXml("/run/share/sparse.raw") }],
  `ip link add br0 type bridge; echo 'volume_dir: /run/share' >> /etc/berth/config.yaml
  mkdir /run/export /run/share; mount -t tmpfs -o size=300M,mode=755 export /run/export
  bindfs -o attr_timeout=0,entry_timeout=0 /run/export /run/share; truncate -s 1G /run/share/sparse.raw
  qemu-img create -f qcow2 base.qcow2 4M; qemu-io -c 'write -P 9 0 1M' base.qcow2; echo secret > password`,
);
const hardware = "--bridge br0 --memory 128M --cpus 1 --disk 16M --push --yes";
const fill = (directory: string) => sh(`cat /dev/zero > ${directory}/filler || true`);

test("a clone does not fill a share that reports no holes", async () => {
  await run("clone sparse copy");
  expect(Number(await sh("du -k /run/export/copy.qcow2 | cut -f1"))).toBeLessThan(4_096);
  await run("delete copy --disks --yes");
  expect(await sh("ls /run/share")).toBe("sparse.raw");
});

test("`new` fails on a full share, leaves nothing, and succeeds once there is space", async () => {
  const line = `new web --image ${nasPath}/base.qcow2 --password-file ${nasPath}/password ${hardware}`;
  await sh("fallocate -l 299M /run/export/bulk");
  await fill("/run/export");
  const { code, stderr } = await berth(fleet().host("h1"), line);
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining("No space left")]);
  expect((await sh("ls /run/share")) + (await run("get guests"))).not.toContain("web");
  await sh("rm /run/export/bulk /run/export/filler");
  await run(line);
  await runs("web");
  expect(await contents("web")).toBe("09 00");
  expect(await sh("virsh vol-dumpxml /run/share/web.qcow2")).toMatch(/>16777216<.*<mode>0600<.*<compat>1.1</s);
});

test("a guest whose local disk could not be created at its first start gets it later", async () => {
  for (const guest of ["sparse", "web"]) await run(`delete ${guest} --disks --yes`);
  await sh("mount -t tmpfs -o size=2M,mode=755 local /run/share");
  await fill("/run/share");
  await run(`new db --pxe ${hardware}`);
  await expect.poll(() => run("events guest/db"), soon).toContain("No space left");
  await run("stop db");
  await sh("rm /run/share/filler");
  await run("start db");
  await runs("db");
  const { guests } = (await fleet().host("h1").snapshot()).claims;
  expect(guests.find(({ guest }) => guest === "db")?.claim?.epoch).toBeGreaterThan(1);
});
