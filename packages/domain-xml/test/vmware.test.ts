import {
  machineElement,
  parseXmlWithOffsets,
  readMachine,
  readSwitch,
  switchElement,
  writeXml,
} from "@berth/domain-xml";
import { describe, expect, test } from "vitest";

function rootOf(xml: string) {
  const parse = parseXmlWithOffsets(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

const guest = (parts: string, devices = "") =>
  `<domain type='vmware'><name>g</name><memory unit='MiB'>62</memory>${parts}<devices>${devices}</devices></domain>`;
const disk = (dev: string, bus: string, file = "[ds] g/g.vmdk") =>
  `<disk type='file' device='disk'><source file='${file}'/><target dev='${dev}' bus='${bus}'/></disk>`;

describe("a vSphere guest", () => {
  test("round-trips through XML, with memory rounded up to 4 MiB", () => {
    const devices = `${disk("sdh", "scsi")}${disk("sdp", "scsi")}${disk("hdc", "ide")}${disk("sata31", "sata")}
      <interface type='bridge'><source bridge='VM Network'/></interface>`;
    const { machine, errors } = readMachine(
      rootOf(guest("<vcpu>2</vcpu><os firmware='efi'><type>hvm</type></os>", devices)),
    );
    expect(errors).toEqual([]);
    expect(machine).toMatchObject({ memoryMib: 64, vcpus: 2, firmware: "efi", nics: [{ model: "vmxnet3" }] });
    // Unit 7 of a SCSI bus is its controller.
    expect(machine.drives.map(({ controller, unit }) => [controller, unit])).toEqual([
      [0, 8],
      [1, 0],
      [1, 0],
      [1, 1],
    ]);
    expect(readMachine(rootOf(writeXml(machineElement(machine)))).machine).toEqual(machine);
  });

  test.each([
    ["<cputune/>", ""],
    ["<vcpu current='1'>2</vcpu>", ""],
    ["<currentMemory unit='MiB'>32</currentMemory>", ""],
    ["<os><type>linux</type></os>", ""],
    ["", "<graphics type='vnc'/>"],
    ["", "<disk type='block' device='disk'><source dev='/dev/sdb'/><target dev='sda'/></disk>"],
    ["", disk("vda", "virtio")],
    ["", disk("sda", "scsi", "/vmfs/g.vmdk")],
    ["", "<controller type='scsi' index='0' model='virtio-scsi'/>"],
    ["", "<interface type='network'><source network='default'/></interface>"],
    ["", "<interface type='bridge'><source bridge='a'/><model type='virtio'/></interface>"],
  ])("cannot have %s%s", (parts, devices) => {
    const xml = guest(parts, devices);
    const { errors } = readMachine(rootOf(xml));
    expect(errors).toMatchObject([{ severity: "error", code: "SPEC_NOT_IN_VSPHERE" }]);
    expect(xml.charAt(errors[0]?.offset ?? -1)).toBe("<");
  });
});

describe("a vSphere switch", () => {
  test("round-trips through XML", () => {
    const xml = `<network><name>n</name><forward mode='bridge'><interface dev='vmnic1'/></forward>
      <portgroup name='a'/><portgroup name='b'><vlan><tag id='7'/></vlan></portgroup></network>`;
    const { virtualSwitch, errors } = readSwitch(rootOf(xml));
    expect(errors).toEqual([]);
    expect(virtualSwitch.portGroups).toEqual([
      { name: "a", vlan: 0 },
      { name: "b", vlan: 7 },
    ]);
    expect(readSwitch(switchElement(virtualSwitch, "")).virtualSwitch).toEqual(virtualSwitch);
  });

  test.each([
    "<ip address='192.0.2.1'/>",
    "<forward mode='nat'/>",
    "<portgroup/>",
    "<portgroup name='a'><bandwidth/></portgroup>",
    "<portgroup name='a'><vlan><tag id='4095'/></vlan></portgroup>",
  ])("cannot have %s", (part) => {
    const { errors } = readSwitch(rootOf(`<network><name>n</name>${part}</network>`));
    expect(errors.map(({ code }) => code)).toEqual(["SPEC_NOT_IN_VSPHERE"]);
  });
});
