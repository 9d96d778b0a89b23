import { expect, it } from "vitest";
import { libvirtHostFit } from "../../src/libvirt/libvirt-host-fit.ts";

const of = (devices: string, rest = "") =>
  libvirtHostFit("qemu:///system").requirementsOf(`<domain type='kvm'>${rest}<devices>${devices}</devices></domain>`);
const ofDevices = (devices: string) => of(devices).filter(({ kind }) => kind !== "machine");
const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";

it("lists a disk and its backing chain with the disk's target, and a medium without a target", () => {
  const chain = "<backingStore type='file'><source file='/base'/><backingStore/></backingStore>";
  const disk = `<disk type='volume'><source pool='tank' volume='a'/>${chain}<target dev='vda'/></disk>`;
  expect(ofDevices(`${disk}<disk type='file' device='cdrom'><source file='/a.iso'/></disk>`)).toMatchObject([
    { kind: "volume", what: "disk", volume: "tank/a", disk: "vda" },
    { kind: "path", what: "backing image", path: "/base", disk: "vda" },
    { kind: "path", what: "medium", path: "/a.iso" },
  ]);
});

it.each([
  "<disk type='file' device='cdrom'><source file='/a.iso' startupPolicy='optional'/></disk>",
  "<disk type='file' device='cdrom'><target dev='sda'/></disk>",
  "<disk type='network'><source protocol='https' name='/a.iso'><host name='mirror'/></source></disk>",
  "<hostdev type='usb'><source startupPolicy='optional'><vendor id='0x1'/><product id='0x2'/></source></hostdev>",
  "<interface type='user'/>",
  "<interface type='ethernet'><target dev='tap7'/></interface>",
])("derives no requirement from %s", (device) => {
  expect(ofDevices(device)).toEqual([]);
});

it.each([
  ["<interface type='bridge'><source network='lan' bridge='br7'/></interface>", { kind: "network", name: "lan" }],
  ["<interface type='direct'><source dev='eno1'/></interface>", { kind: "network-device", name: "eno1" }],
  [
    "<hostdev type='pci'><source><address bus='0x3' slot='16' function='0x1'/></source></hostdev>",
    { kind: "host-device", bus: "pci", id: "0000:03:10.1" },
  ],
  [
    "<hostdev type='usb'><source><vendor id='0x46d'/><product id='0xC52B'/></source></hostdev>",
    { kind: "host-device", bus: "usb", id: "046d:c52b" },
  ],
  [
    `<disk type='network'><source protocol='rbd' name='a/b'><auth><secret uuid='${uuid.toUpperCase()}'/></auth></source></disk>`,
    { kind: "secret", uuid },
  ],
  [`<tpm><backend type='emulator'><encryption secret='${uuid}'/></backend></tpm>`, { kind: "secret", uuid }],
  [
    "<filesystem><source dir='/srv/share'/></filesystem>",
    { kind: "path", what: "shared directory", path: "/srv/share" },
  ],
])("derives the requirement of %s", (device, requirement) => {
  expect(ofDevices(device)).toMatchObject([requirement]);
});

it("compares a CPU only where libvirt would", () => {
  const compares = (attributes: string) => "cpu" in (of("", `<cpu ${attributes}><model>EPYC</model></cpu>`)[0] ?? {});
  expect(["check='partial'", "check='none'", "mode='host-model'"].map(compares)).toEqual([true, false, false]);
});
