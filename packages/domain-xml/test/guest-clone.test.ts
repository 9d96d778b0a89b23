import { expect, it } from "vitest";
import {
  clonedDefinition,
  cloneObstacle,
  firmwareLocations,
  parseXml,
  sizeConflict,
  writeXml,
  type XmlElement,
} from "../src/index.ts";

function domain(devices: string, more = ""): XmlElement {
  const parse = parseXml(`<domain><name>old</name><uuid>old</uuid>${more}<devices>${devices}</devices></domain>`);
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

const disk = (inside: string) =>
  `<disk type='block'><driver type='raw'/><source dev='/dev/old'/>${inside}<target dev='vda'/></disk>`;
const identity = { name: "new", uuid: "new", nvram: "/new.fd", disks: new Map([["vda", "/new.qcow2"]]) };

it("leaves nothing of the original's identity or files in a clone", () => {
  const original = domain(
    `${disk("<backingStore type='file'><source file='/old.base'/></backingStore>")}
    <disk type='file'><source file='/run/libvirt/berth/seeds/old.iso'/><target dev='vdz'/><readonly/></disk>
    <interface type='bridge'><mac address='old'/><target dev='old'/></interface><graphics type='vnc' port='5901' autoport='no'/>
    <channel type='unix'><source mode='bind' path='/old.sock'/></channel>`,
    `<genid>old</genid><os><nvram>/old.fd</nvram></os><sysinfo><system><entry name='uuid'>old</entry></system></sysinfo>
    <metadata><berth-left:disks><berth-left:disk target='vda' source='/old.qcow2'/></berth-left:disks></metadata>`,
  );
  const clone = clonedDefinition(original, identity);
  expect(writeXml(clone)).not.toMatch(/old|5901|block/);
  expect(writeXml(clone)).toMatch(/new.fd.*'qcow2'.*new.qcow2.*seeds\/new.iso.*address='02:/s);
  expect(cloneObstacle(original, clone)).toBeUndefined();
});

it.each([
  [disk("<shareable/>"), "shared"],
  [disk("<encryption format='luks'/>"), "encrypted"],
  ["<serial type='file'><source path='/var/log/one'/></serial>", "/var/log/one"],
  ["<hostdev type='pci'><source><address bus='1'/></source></hostdev>", "the same"],
])("refuses to clone %s", (device, words) => {
  expect(cloneObstacle(domain(device), clonedDefinition(domain(device), identity))).toContain(words);
});

it("finds the topology that more CPUs would contradict", () => {
  const guest = domain("", "<vcpu>4</vcpu><cpu><topology sockets='1' cores='4' threads='1'/></cpu>");
  expect([2, 8].map((cpus) => sizeConflict(guest, { cpus }))).toEqual([undefined, "a CPU topology"]);
});

it("finds the UEFI variables of a guest that leaves their path to libvirt, and gives the clone its own", () => {
  const original = domain("", "<os firmware='efi'/>");
  const paths = [original, clonedDefinition(original, identity)].flatMap(firmwareLocations).map(({ path }) => path);
  expect(paths).toEqual(["/var/lib/libvirt/qemu/nvram/old_VARS.fd", "/new.fd"]);
  expect(firmwareLocations(domain("", "<os firmware='efi'><loader stateless='yes'/></os>"))).toEqual([]);
});
