/** Writes OVAs in the form that VMware exports. */
import { execFileSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface OvaGuest {
  /** The names of VMDK files in the directory. */
  readonly disks: readonly string[];
  /** An empty address stands for an interface that states none. */
  readonly macs?: readonly string[];
  readonly cpus?: number;
  readonly memoryMib?: number;
  readonly firmware?: "bios" | "efi";
}

const cim = "http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2";

export function descriptorOf({ disks, macs = [], cpus = 1, memoryMib = 128, firmware = "bios" }: OvaGuest): string {
  const items = [
    { ResourceType: 3, VirtualQuantity: cpus },
    { ResourceType: 4, AllocationUnits: "byte * 2^20", VirtualQuantity: memoryMib },
    { ResourceType: 6, ResourceSubType: "VirtualSCSI" },
    ...disks.map((_, index) => ({ ResourceType: 17, AddressOnParent: index, HostResource: `ovf:/disk/disk${index}` })),
    ...macs.map((mac) => ({ ResourceType: 10, Connection: "VM Network", ...(mac && { Address: mac }) })),
  ].map((item) => Object.entries(item).map(([name, value]) => `<rasd:${name}>${value}</rasd:${name}>`));
  return `<?xml version="1.0" encoding="UTF-8"?>
<!--Written by Berth's tests-->
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1"
  xmlns:rasd="${cim}/CIM_ResourceAllocationSettingData" xmlns:vmw="http://www.vmware.com/schema/ovf">
<References>${disks.map((file, index) => `<File ovf:id="file${index}" ovf:href="${file}"/>`).join("")}</References>
<DiskSection>${disks.map((_, index) => `<Disk ovf:diskId="disk${index}" ovf:fileRef="file${index}"/>`).join("")}</DiskSection>
<VirtualSystem ovf:id="guest"><VirtualHardwareSection>
${items.map((fields) => `<Item>${fields.join("")}</Item>`).join("\n")}
<vmw:Config ovf:required="false" vmw:key="firmware" vmw:value="${firmware}"/>
</VirtualHardwareSection></VirtualSystem></Envelope>
`;
}

/** Writes `NAME.raw` with random contents, and the same disk as `NAME.vmdk`. */
export function writeRandomDisk(directory: string, name: string, bytes: number): void {
  writeFileSync(join(directory, `${name}.raw`), randomBytes(bytes));
  const args = ["convert", "-f", "raw", "-O", "vmdk", "-o", "subformat=streamOptimized", `${name}.raw`, `${name}.vmdk`];
  execFileSync("qemu-img", args, { cwd: directory });
}

/** Writes `NAME.ova`, and leaves `NAME.ovf` and `NAME.mf` beside it. Returns its path. */
export function writeOva(directory: string, name: string, guest: OvaGuest, descriptor = descriptorOf(guest)): string {
  writeFileSync(join(directory, `${name}.ovf`), descriptor);
  const line = (file: string) => `SHA256(${file})= ${hash("sha256", readFileSync(join(directory, file)))}\n`;
  writeFileSync(join(directory, `${name}.mf`), [`${name}.ovf`, ...guest.disks].map(line).join(""));
  const files = [`${name}.ovf`, `${name}.mf`, ...guest.disks];
  execFileSync("tar", ["--format=ustar", "-cf", `${name}.ova`, ...files], { cwd: directory });
  return join(directory, `${name}.ova`);
}

/** Inverts the byte in the middle of a file. */
export function damageMiddle(path: string): void {
  const data = readFileSync(path);
  const middle = data.length / 2;
  data.writeUInt8(data.readUInt8(middle) ^ 0xff, middle);
  writeFileSync(path, data);
}
