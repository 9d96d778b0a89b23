import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { damageMiddle, descriptorOf, writeOva, writeRandomDisk } from "../../../test/support/ova-files.ts";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { jsonName } from "../src/image-files.ts";
import { diskNode, readOva, requireUnchanged, verifyChecksums } from "../src/ova/ova-file.ts";

const directory = suiteDirectory();
const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: directory });
const verify = async (path: string) => verifyChecksums(await readOva(path), () => {}, new AbortController().signal);
const guest = { disks: ["a.vmdk", "b.vmdk"], macs: ["00:50:56:aa:bb:01", ""], cpus: 4, memoryMib: 3072 };
const edited = (from: string | RegExp, to: string) =>
  writeOva(directory, "edited", guest, descriptorOf(guest).replace(from, to));

beforeAll(() => {
  writeRandomDisk(directory, "a", 2 ** 20);
  writeRandomDisk(directory, "b", 2 ** 21);
  writeOva(directory, "good", { ...guest, firmware: "efi" });
});

test.each(["ustar", "gnu", "pax"])("an OVA in tar's format %s gives its hardware and its disks", async (format) => {
  sh(`tar --format=${format} -cf packed.ova b.vmdk good.ovf ./a.vmdk good.mf`);
  const ova = await readOva(`${directory}/packed.ova`);
  expect(ova).toMatchObject({
    cpus: 4,
    memoryMib: 3072,
    isUefi: true,
    nics: [{ mac: "00:50:56:aa:bb:01", network: "VM Network" }, { mac: undefined }],
    disks: [
      { file: "a.vmdk", bytes: 2 ** 20 },
      { file: "b.vmdk", bytes: 2 ** 21 },
    ],
  });
  await verify(ova.path);
  for (const { file, member } of ova.disks) {
    execFileSync("qemu-img", ["convert", jsonName(diskNode(ova.path, member)), `${directory}/read.raw`]);
    const original = readFileSync(`${directory}/${file.replace("vmdk", "raw")}`);
    expect(readFileSync(`${directory}/read.raw`).equals(original)).toBe(true);
  }
});

test.each(["gnu", "pax"])("the format %s can have a long name, and a disk of more than 8 GiB", async (format) => {
  const name = `${"n".repeat(120)}.vmdk`;
  writeOva(directory, "long", { disks: [] }, descriptorOf({ disks: [name] }));
  // Only the start of the archive is written. The rest is a hole.
  sh(`cp a.vmdk ${name}; truncate -s 9G ${name}
    tar --format=${format} -cf - long.ovf ${name} | head -c 4M > long.ova; truncate -s 10G long.ova`);
  expect((await readOva(`${directory}/long.ova`)).disks).toMatchObject([
    { file: name, member: { bytes: 9 * 2 ** 30 } },
  ]);
});

test("an appliance with several sizes gets its default one", async () => {
  const memory = (size: string, gib: number) =>
    `<Item ovf:configuration="${size}"><rasd:ResourceType>4</rasd:ResourceType>
    <rasd:AllocationUnits>byte * 2^30</rasd:AllocationUnits><rasd:VirtualQuantity>${gib}</rasd:VirtualQuantity></Item>`;
  const sizes = '<Configuration ovf:id="l"/><Configuration ovf:id="s" ovf:default="true"/>';
  const descriptor = descriptorOf(guest)
    .replace("<VirtualSystem", `<DeploymentOptionSection>${sizes}</DeploymentOptionSection>$&`)
    .replace("<vmw:Config", `${memory("s", 2)}${memory("l", 8)}$&`);
  expect(await readOva(writeOva(directory, "sizes", guest, descriptor))).toMatchObject({ memoryMib: 2048 });
});

const withDisk = (script: string) => `mkdir -p other; cd other; rm -f ./*; ${script}
  tar -cf ../bad.ova a.vmdk -C .. good.ovf b.vmdk`;

test.each([
  ["is missing", "true", /cannot be read: no such file/],
  ["is a pipe", "mkfifo bad.ova", /is not a regular file/],
  ["is empty", "touch bad.ova", /is not an OVA/],
  ["is compressed", "gzip < good.ova > bad.ova", /is not an OVA/],
  ["is cut off", "head -c 2000000 good.ova > bad.ova", /is incomplete: it ends within b.vmdk/],
  ["lacks a disk", "tar -cf bad.ova good.ovf a.vmdk", /lacks its disk b.vmdk/],
  ["lacks a descriptor", "tar -cf bad.ova a.vmdk", /has no .ovf file/],
  ["has a changed descriptor", "sed s/3072/4096/ good.ova > bad.ova", /good.ovf does not have the checksum/],
  ["has a damaged manifest", "sed s/SHA256/SHA255/ good.ova > bad.ova", /manifest that is damaged in line 1/],
  ["has a name twice", "cp good.ova bad.ova; tar -rf bad.ova a.vmdk", /has two files named a.vmdk/],
  ["has a link as a disk", withDisk("ln -s ../a.vmdk a.vmdk"), /a.vmdk, which is not a regular file/],
  ["has a qcow2 image as a disk", withDisk("qemu-img create -q -f qcow2 a.vmdk 1M"), /not a VMDK that holds all/],
  [
    "has a disk that names another file",
    withDisk("qemu-img create -q -f vmdk -o subformat=monolithicFlat $PWD/a.vmdk 1M"),
    /not a VMDK that holds all/,
  ],
  [
    "has a disk without a capacity",
    withDisk("cp ../a.vmdk .; dd if=/dev/zero of=a.vmdk bs=1 seek=12 count=8 conv=notrunc status=none"),
    /not a VMDK that holds all/,
  ],
  [
    "has a disk with a parent",
    withDisk("qemu-img create -q -f vmdk -b $PWD/../a.vmdk -F vmdk a.vmdk"),
    /not a VMDK that holds all/,
  ],
])("an OVA that %s is refused", async (_, script, message) => {
  sh(`rm -f bad.ova; ${script}`);
  await expect(readOva(`${directory}/bad.ova`)).rejects.toThrow(message);
});

test.each([
  ["</Envelope>", "", /descriptor that is damaged in line/],
  ["<Envelope", "<!DOCTYPE Envelope [<!ENTITY a 'b'>]>$&", /descriptor that is damaged in line/],
  ["<VirtualSystem ", "<VirtualSystem/>$&", /does not describe exactly one guest/],
  ['href="a.vmdk"', 'href="../a.vmdk"', /lacks its disk \.\.\/a.vmdk/],
  ['href="a.vmdk"', 'href="a&#x9b;2J&#10;b"', /lacks its disk a 2J b;/],
  ['href="a.vmdk"', '$& ovf:compression="gzip"', /export it without --compress/],
  [' ovf:fileRef="file0"', "", /names no file for its disk/],
])("a descriptor in which %s becomes %s is refused", async (from, to, message) => {
  await expect(readOva(edited(from, to))).rejects.toThrow(message);
});

test("one changed byte in a disk fails its checksum, and changes the file's stamp", async () => {
  const path = writeOva(directory, "flipped", guest);
  const before = await readOva(path);
  await requireUnchanged(before);
  damageMiddle(path);
  await expect(verify(path)).rejects.toThrow(/is damaged: b.vmdk does not have the checksum/);
  await expect(requireUnchanged(before)).rejects.toThrow(/has changed since the import was planned/);
});
