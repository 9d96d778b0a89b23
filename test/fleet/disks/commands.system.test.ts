import { expect, test } from "vitest";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const secret = "5ec2e700-0000-4000-8000-000000000001";
const luks = `<encryption format='luks'><secret type='passphrase' uuid='${secret}'/></encryption>`;
const volumeXml = (name: string, driver = "") =>
  `<disk type='volume'>${driver}<source pool='nas' volume='${name}'/><target dev='vda'/></disk>`;

const { fleet, sh, run, write, contents, contentsOf, pidOf, runs } = diskSite(
  1,
  [
    { name: "web", devices: diskXml("web.qcow2") },
    { name: "deep", devices: diskXml("deep.qcow2") + diskXml("deep.raw", "", "vdb") },
    { name: "db", devices: diskXml("db.raw") },
    { name: "pooled", devices: volumeXml("pooled.raw", "<driver type='raw'/>") },
    { name: "vague", devices: volumeXml("vague.raw") },
    { name: "vault", devices: diskXml("vault.raw", luks) },
    { name: "packed", devices: diskXml("/run/small/packed.qcow2") },
  ],
  `qemu-img create -f qcow2 template.qcow2 4M; qemu-io -c 'write -P 9 3M 1M' template.qcow2
  qemu-img create -f qcow2 -F qcow2 -b $PWD/template.qcow2 web.qcow2; truncate -s 4M db.raw pooled.raw vague.raw
  qemu-img create -f qcow2 root.qcow2 4M; qemu-img create -f qcow2 -F qcow2 -b $PWD/root.qcow2 deep.qcow2
  truncate -s 4M deep.raw
  virsh pool-define-as nas dir --target $PWD; virsh pool-start nas
  printf open > key; echo '<secret><uuid>${secret}</uuid></secret>' > secret.xml
  virsh secret-define secret.xml; virsh secret-set-value ${secret} --file key --plain
  # QEMU times its key derivation, and fails if the kernel has accounted no CPU time for the first round.
  for try in $(seq 50); do
    qemu-img create -f luks --object secret,id=k,file=key -o key-secret=k,iter-time=10 vault.raw 4M && break
  done
  mkdir /run/small; mount -t tmpfs -o size=280M,mode=755 small /run/small; yes | head -c 40M > /run/data
  qemu-img convert -c -O qcow2 /run/data /run/small/packed.qcow2`,
);

async function expectRefusedRevert(guest: string, name: string, state: string) {
  const before = [await pidOf(guest), await contents(guest)];
  expect(await run(`snapshot list ${guest}`)).toMatch(new RegExp(`^${name} .* ${state}$`, "m"));
  expect(await run(`snapshot revert ${guest} ${name} --yes`, 6)).toContain("cannot be restored");
  expect([await pidOf(guest), await contents(guest)]).toEqual(before);
}

test.each([
  ["internal", "web", "00 09"],
  ["external", "db", "00"],
])("deleting an %s snapshot keeps the data, and a revert restores another", async (kind, guest, rest) => {
  await run(`snapshot create ${guest} first`);
  await write(guest, 1);
  await run(`snapshot create ${guest} second`);
  await write(guest, 2, "0 2M");
  await run(`snapshot delete ${guest} first --yes`);
  expect(await contents(guest)).toBe(`02 ${rest}`);
  expect(await run(`snapshot list ${guest}`)).toMatch(new RegExp(`^second .* ${kind} .* yes +complete$`, "m"));
  await run(`snapshot revert ${guest} second --yes`);
  await runs(guest);
  expect(await contents(guest)).toBe(`01 ${rest}`);
  await write(guest, 3, "1M 1M");
  await run(`snapshot delete ${guest} second --yes`);
  expect(await contents(guest)).toBe(`01 03 ${rest}`);
});

test("the external snapshot of a pool's volume is restored, and is refused if no format is stated", async () => {
  expect(await run("snapshot create vague", 6)).toContain("states no format for vda");
  await write("pooled", 1);
  await run("snapshot create pooled first");
  await write("pooled", 2);
  await run("snapshot revert pooled first --yes");
  await runs("pooled");
  expect(await contents("pooled")).toBe("01 00");
});

test("a snapshot that libvirt lists but the image lacks is not restored, and can be deleted", async () => {
  await run("snapshot create web lost");
  await sh("virsh qemu-monitor-command web --hmp delvm lost");
  await expectRefusedRevert("web", "lost", "incomplete");
  await run("snapshot delete web lost --yes");
  expect(await sh("virsh snapshot-list web --name")).toBe("");
});

test("a snapshot into which an aborted `virsh blockcommit` has written is not restored", async () => {
  await run("snapshot create db mixed");
  await write("db", 4);
  await sh("virsh blockcommit db vda --active --wait --keep-overlay");
  await expectRefusedRevert("db", "mixed", "changed");
});

test("a clone has the data of its original, and deleting either keeps the other's data and the template", async () => {
  await write("web", 5, "0 2M");
  await run("clone web copy --host any");
  await runs("copy");
  expect(await run("policy diff")).toContain("berth_created=1.");
  await write("copy", 6);
  expect(await contents("web")).toBe("05 00 09");
  await run("delete web --disks --yes");
  expect(await sh("ls")).not.toContain("web.qcow2");
  expect([await contents("copy"), await contentsOf("template.qcow2")]).toEqual(["06 05 00 09", "00 09"]);
});

test("growing a disk, detaching one and deleting the guest without --disks keep the data", async () => {
  await run("stop copy");
  await run("set copy --disk 8M");
  await run("set copy --disk 2M", 6);
  await run("attach copy --disk 4M");
  await sh("qemu-io -c 'write -P 7 0 1M' copy-vdb.qcow2");
  await run("detach copy --disk vdb --yes");
  await run("delete copy --yes");
  expect([await contentsOf("copy.qcow2"), await contentsOf("copy-vdb.qcow2")]).toEqual(["06 05 00 09 00", "07 00"]);
});

test("the clone of a compressed image is refused if its uncompressed data would not fit", async () => {
  expect(await run("clone packed unpacked", 6)).toContain("free some space");
  expect(await sh("ls /run/small")).toBe("packed.qcow2");
});

test("an encrypted disk gets no plain overlay or copy, and an existing overlay is reported until it is merged", async () => {
  const plainFiles = () => sh("grep -l AAAAAAAAAAAAAAAA vault* || true");
  const findings = async () => (await agentOf(fleet().host("h1")).status()).items[0]?.findings?.map(({ code }) => code);
  for (const line of ["snapshot create vault", "clone vault other"]) expect(await run(line, 6)).toContain("encrypted");
  await sh("virsh snapshot-create-as vault old --disk-only");
  await write("vault", 65, "0 4M");
  expect(await plainFiles()).toBe("vault.old");
  await expect.poll(findings, soon).toContain("DISK_UNENCRYPTED");
  for (const line of ["snapshot create vault", "snapshot revert vault old --yes", "clone vault other"])
    expect(await run(line, 6)).toContain("encrypted");
  await run("snapshot delete vault old --yes");
  expect(await plainFiles()).toBe("");
  const image = "--object secret,id=k,file=key --image-opts driver=luks,key-secret=k,file.filename=vault.raw";
  expect(await contentsOf(image)).toBe("41");
  await expect.poll(findings, soon).not.toContain("DISK_UNENCRYPTED");
});

test("an encrypted disk grows to the given size, which does not include its header", async () => {
  await run("stop vault");
  await run("set vault --disk 32M");
  await run("start vault");
  await runs("vault");
  expect(await sh("virsh domblkinfo vault vda")).toMatch(/Capacity: +33554432/);
});

test.each(["start", "stop"])(
  "after %s and a snapshot, the definition names every image for AppArmor",
  async (power) => {
    await run(`${power} deep`);
    await run("snapshot create deep one");
    expect(await sh("virsh dumpxml --inactive deep")).toMatch(/deep-vda.one.qcow2.*deep.qcow2.*root.qcow2/s);
    await run("start deep");
    await runs("deep");
    await run("snapshot delete deep one --yes");
  },
);

test("a stopped guest keeps its data when its snapshots are deleted, the older one first", async () => {
  for (const byte of [1, 2]) {
    await run(`snapshot create deep s${byte}`);
    await write("deep", byte, `${byte}M 1M`);
  }
  await run("stop deep");
  for (const name of ["s1", "s2"]) await run(`snapshot delete deep ${name} --yes`);
  await run("start deep");
  await runs("deep");
  expect([await contents("deep"), await contentsOf("root.qcow2"), await sh("echo deep*")]).toEqual([
    "00 01 02 00",
    "00",
    "deep.qcow2 deep.raw",
  ]);
});
