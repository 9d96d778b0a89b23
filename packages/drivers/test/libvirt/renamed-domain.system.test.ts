import { connect } from "node-libvirt";
import { expect, test } from "vitest";
import { startTestDriverLibvirtd } from "../../../../test/support/libvirtd.ts";
import { openLibvirtHypervisor } from "../../src/libvirt/libvirt-hypervisor.ts";

const xmlOf = (name: string) =>
  `<domain type='test'><name>${name}</name><memory>65536</memory><os><type>hvm</type></os></domain>`;

test("a domain that was renamed since the last poll has no definition under its former name", async () => {
  await using host = await startTestDriverLibvirtd();
  await using libvirt = await connect(host.testUri());
  const domain = await libvirt.domains.define(xmlOf("former"));
  await libvirt.domains.define(xmlOf("r&amp;d"));
  const hypervisor = await openLibvirtHypervisor(host.testUri());
  try {
    await hypervisor.observe();
    await libvirt.domains.rename(domain, "current");

    const { texts, refused } = await hypervisor.domainXml(["former", "current", "r&d"], "inactive");

    expect([...texts.keys()].sort()).toEqual(["current", "r&d"]);
    expect([...refused]).toEqual([]);
  } finally {
    await hypervisor.close();
  }
});
