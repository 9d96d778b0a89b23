import { diskHost } from "@berth/storage";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type PrivateLibvirtd, startLibvirtd } from "../../../../test/support/libvirtd.ts";
import { tinyRomFile } from "../../../../test/support/tiny-guest.ts";
import { libvirtHostFit } from "../../src/libvirt/libvirt-host-fit.ts";
import { openLibvirtHypervisor } from "../../src/libvirt/libvirt-hypervisor.ts";

let host: PrivateLibvirtd;
beforeAll(async () => {
  host = await startLibvirtd();
}, 180_000);
afterAll(() => host?.stop());

const builtIn = "<watchdog model='itco' action='reset'/>";
const guest = (devices: string, os = "<os><type machine='pc-q35-7.2'>hvm</type></os>") =>
  `<domain type='qemu'><name>web1</name><uuid>0b1c2d3e-0000-4000-8000-000000000001</uuid><memory>32768</memory>${os}
   <features><acpi/></features><devices>${devices}</devices></domain>`;

async function define(xml: string): Promise<string> {
  const hypervisor = await openLibvirtHypervisor(host.qemuUri());
  try {
    await hypervisor.perform({ kind: "define-domain", domain: "web1", xml, tag: "next boot", reason: "failover" });
    return await host.virsh("dumpxml", "web1");
  } finally {
    await hypervisor.close();
  }
}

async function shortfalls(xml: string): Promise<string[]> {
  const fit = libvirtHostFit(host.qemuUri());
  const found = await fit.shortfalls(fit.requirementsOf(xml), { disks: diskHost(), promisedNetworks: new Set() });
  return [...found.values()].map(({ why }) => why);
}

test("defines a q35 guest with its own watchdog, although a newer libvirt also listed the built-in one", async () => {
  const xml = guest(`<watchdog model='i6300esb' action='reset'/>${builtIn}<sound model='ich9'/><panic model='isa'/>`);
  expect(await shortfalls(xml)).toEqual([]);
  expect(await define(xml)).toContain("<watchdog model='i6300esb' action='reset'>");
});

test("a UEFI guest keeps the firmware that a newer libvirt selected, and its variables", async () => {
  const firmware = tinyRomFile();
  const os = `<os firmware='efi'><type machine='pc-q35-7.2'>hvm</type>
    <firmware><feature enabled='no' name='enrolled-keys'/><feature enabled='no' name='secure-boot'/></firmware>
    <loader readonly='yes' type='pflash' format='raw'>${firmware}</loader>
    <nvram template='${firmware}' templateFormat='raw' format='raw'>/var/lib/libvirt/qemu/nvram/web1_VARS.fd</nvram></os>`;
  const defined = await define(guest(builtIn, os));
  expect(defined).toContain(`>${firmware}</loader>`);
  expect(defined).toContain("/web1_VARS.fd</nvram>");
});

test("reports a device model that this libvirt does not support in advance, and never drops the device", async () => {
  const xml = guest(`${builtIn}<sound model='future'/>`);
  expect(await shortfalls(xml)).toEqual(["libvirt is too old for the sound device future"]);
  await expect(define(xml)).rejects.toThrow("'future'");
});
