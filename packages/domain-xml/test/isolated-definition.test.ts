import { expect, it } from "vitest";
import { isolatedDefinition, parseXml, writeInline } from "../src/index.ts";

const disks = new Map([["vda", { overlay: "/test/vda.qcow2", socket: "/test/vda.sock" }]]);

/** In these definitions, all that belongs to the original or its host has the word `old`. */
function isolated(devices: string, more = ""): string {
  const parse = parseXml(`<domain><name>old</name><uuid>old</uuid>${more}<devices>${devices}</devices></domain>`);
  if (!parse.ok) throw new Error(parse.problem.message);
  const definition = isolatedDefinition(parse.root, { name: "test", uuid: "new", nvram: "/test/nvram", disks });
  return writeInline(definition).replaceAll('"', "'");
}

it("puts a disk on an overlay of its backup, and keeps what the guest knows it by", () => {
  const xml = isolated(`<disk type='block'><driver type='raw'/><source dev='/dev/old'/><target dev='vda' bus='virtio'/>
    <backingStore type='file'><source file='/old.base'/></backingStore><auth username='old'/><serial>42</serial></disk>`);
  expect(xml).not.toContain("old");
  expect(xml).toContain("<source file='/test/vda.qcow2'/><backingStore type='network'><format type='raw'/>");
  expect(xml).toContain("<host transport='unix' socket='/test/vda.sock'/>");
  expect(xml).toContain("<target dev='vda' bus='virtio'/><serial>42</serial>");
});

it.each([
  "<interface type='bridge'><source bridge='br0'/></interface>",
  "<disk type='file'><source file='/shared'/><target dev='vdb'/><shareable/></disk>",
  "<disk type='file' device='cdrom'><source file='/medium'/><target dev='sda'/><readonly/></disk>",
  "<filesystem><source dir='/srv'/><target dir='srv'/></filesystem>",
  "<hostdev mode='subsystem' type='pci'/>",
  "<graphics type='vnc' port='5901'/>",
  "<input type='evdev'><source dev='/dev/input/event0'/></input>",
  "<memory model='nvdimm'><source><path>/pmem</path></source></memory>",
  "<channel type='unix'><source path='/socket'/><target type='virtio' name='other'/></channel>",
  "<console type='file'><source path='/log'/></console>",
  "<tpm><backend type='passthrough'><device path='/dev/tpm0'/></backend></tpm>",
  "<shmem name='shared'/>",
  "<vsock model='virtio'/>",
  "<video><model type='none'/></video>",
  "<device-of-a-later-libvirt/>",
])("leaves out %s", (device) => {
  expect(isolated(device)).toBe(isolated(""));
});

it.each([
  ["<serial type='file'><source path='/old'/><log file='/old'/><target port='0'/></serial>", "<serial type='null'>"],
  [
    "<channel type='unix'><source path='/old'/><log file='/old'/><target name='org.qemu.guest_agent.0'/></channel>",
    "<channel type='unix'><target name='org.qemu.guest_agent.0'/></channel>",
  ],
  ["<rng model='virtio'><backend model='random'>/dev/old</backend></rng>", "<backend model='builtin'/>"],
  [
    "<tpm><backend type='emulator' version='2.0' persistent_state='yes'><source path='/old'/></backend></tpm>",
    "<tpm><backend type='emulator' version='2.0'/></tpm>",
  ],
  ["<video><model type='virtio'><acceleration rendernode='/old'/></model></video>", "<model type='virtio'/>"],
  ["<memory model='dimm'><source><nodemask>old</nodemask></source><target/></memory>", "<memory model='dimm'>"],
  ["<input type='tablet'/>", "<input type='tablet'/>"],
  ["<controller type='scsi'/>", "<controller type='scsi'/>"],
])("keeps %s without anything of the host", (device, kept) => {
  expect(isolated(device)).toContain(kept);
  expect(isolated(device)).not.toContain("old");
});

it("has its own identity and variables, cannot write to its firmware, and is not bound to the host's resources", () => {
  const xml = isolated(
    "",
    `<vcpu placement='static' cpuset='old'>2</vcpu><memory>1024</memory><cputune>old</cputune><metadata>old</metadata>
    <os><loader type='pflash' readonly='no'>/code.fd</loader><nvram>/old.fd</nvram></os><seclabel>old</seclabel>
    <memoryBacking>old</memoryBacking><qemu:commandline><qemu:arg value='old'/></qemu:commandline>`,
  );
  expect(xml).not.toContain("old");
  expect(xml).toContain("<name>test</name><uuid>new</uuid><vcpu>2</vcpu><memory>1024</memory>");
  expect(xml).toContain("<loader type='pflash' readonly='yes'>/code.fd</loader><nvram>/test/nvram</nvram>");
});

it("has exactly one display adapter for the screenshot", () => {
  for (const devices of ["", "<video><model type='vga'/></video>"])
    expect(isolated(devices).match(/<video/g)).toHaveLength(1);
});
