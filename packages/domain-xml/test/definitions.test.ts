import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  buildDomain,
  ComparisonCache,
  domainSize,
  guestMac,
  guestUuid,
  normalUuid,
  parseCapabilities,
  withGuestIdentity,
  withStopOnError,
  writeXml,
} from "@berth/domain-xml";
import { describe, expect, test } from "vitest";
import { fixturesDirectory, root } from "./support/definition-pairs.ts";

const domain = (inside: string) => root(`<domain type='kvm'><name>g</name>${inside}</domain>`);

describe("a guest's derived identity", () => {
  test("is the same for the same name and seed, and differs otherwise", () => {
    expect(guestUuid("web1", "")).toBe(guestUuid("web1", ""));
    const uuids = new Set(["web1", "web2", "1web"].flatMap((name) => [guestUuid(name, ""), guestUuid(name, "lab")]));
    expect(uuids.size).toBe(6);
    expect(new Set([guestMac("web1", 0, ""), guestMac("web1", 1, ""), guestMac("web1", 0, "lab")]).size).toBe(3);
  });

  test("is a version 8 UUID and a locally administered unicast MAC address", () => {
    for (let index = 0; index < 200; index += 1) {
      expect(guestUuid(`g${index}`, "")).toMatch(
        /^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/,
      );
      expect(guestMac(`g${index}`, 0, "")).toMatch(/^02(:[0-9a-f]{2}){5}$/);
    }
  });

  test("has no MAC address collision among 10,000 guests", () => {
    const names = Array.from({ length: 10_000 }, (_, index) => `guest-${index}`);
    expect(new Set(names.map((name) => guestMac(name, 0, ""))).size).toBe(10_000);
  });

  test("is added only where policy states none", () => {
    const devices = "<devices><interface/><interface><mac address='02:00:00:00:00:01'/></interface></devices>";
    const text = writeXml(withGuestIdentity(domain(devices), { name: "g" }, ""));
    expect(text).toContain(`<uuid>${guestUuid("g", "")}</uuid>`);
    expect(text).toContain(`<mac address='${guestMac("g", 0, "")}'/>`);
    expect(text).toContain("<mac address='02:00:00:00:00:01'/>");
  });

  test.each(["5A0C5F0F4D1E4C4B8B8A0123456789AB", " 5a0c5f0f-4d1e-4c4b-8b8a-0123456789ab "])(
    "reads %j as a UUID",
    (text) => {
      expect(normalUuid(text)).toBe("5a0c5f0f-4d1e-4c4b-8b8a-0123456789ab");
    },
  );
});

describe("a network disk", () => {
  const networkDisk = (driver: string, more = "type='network'") =>
    `<disk ${more}>${driver}<source protocol='rbd' name='pool/g'/><target dev='vda' bus='virtio'/></disk>`;
  const withErrorPolicy = (disk: string, of = "kvm") =>
    writeXml(withStopOnError(root(`<domain type='${of}'><devices>${disk}</devices></domain>`)));

  test("gets the error policy stop, which pauses the guest on an I/O error", () => {
    const policy = "error_policy='stop' rerror_policy='stop'";
    expect(withErrorPolicy(networkDisk("<driver name='qemu' type='raw'/>"))).toContain(
      `<driver name='qemu' type='raw' ${policy}/>`,
    );
    expect(withErrorPolicy(networkDisk(""))).toContain(`<driver name='qemu' ${policy}/>`);
  });

  test.each([
    ["policy states an error policy", networkDisk("<driver name='qemu' error_policy='report'/>"), "kvm"],
    ["its type is block instead", networkDisk("<driver name='qemu'/>", "type='block'"), "kvm"],
    ["it is a passed-through LUN", networkDisk("<driver name='qemu'/>", "type='network' device='lun'"), "kvm"],
    ["the hypervisor is not QEMU", networkDisk("<driver name='qemu'/>"), "xen"],
  ])("is left unchanged if %s", (_title, disk, of) => {
    expect(withErrorPolicy(disk, of)).not.toContain("'stop'");
  });
});

describe("a built guest", () => {
  const capabilities = (driver: string) => {
    const read = parseCapabilities(readFileSync(join(fixturesDirectory, driver, "capabilities.xml"), "utf8"));
    if (read === undefined) throw new Error("no capabilities");
    return read;
  };
  const build = (type: "kvm" | "test" | "xen" | "vbox", host = capabilities("qemu")) =>
    buildDomain({
      name: "g",
      type,
      cpus: 2,
      diskPath: "/images/g.qcow2",
      network: "lan",
      capabilities: host,
      identitySeed: "",
    });

  test("uses KVM if the host has it, and otherwise emulation with a warning", () => {
    const host = capabilities("qemu");
    const built = build("kvm", host);
    expect(built.ok && writeXml(built.domain)).toContain("<domain type='kvm'>");
    const guests = host.guests.map((kind) => ({ ...kind, domains: kind.domains.filter((one) => one.type !== "kvm") }));
    const slow = build("kvm", { ...host, guests });
    expect(slow.ok && writeXml(slow.domain)).toContain("<domain type='qemu'>");
    expect(slow.ok && slow.warnings).toEqual(["the host has no KVM: the guest is emulated, slowly"]);
  });

  test("matches the golden definition", async () => {
    const built = build("kvm");
    await expect(built.ok ? writeXml(built.domain) : "").toMatchFileSnapshot("golden/built-kvm.xml");
  });

  test("is simpler for the test driver, and is rejected if the host or type does not support it", () => {
    const built = build("test", capabilities("test"));
    expect(built.ok && writeXml(built.domain)).toContain("<type arch='i686'>hvm</type>");
    expect(build("xen")).toMatchObject({ ok: false, code: "CAPABILITIES_UNUSABLE" });
    expect(build("vbox")).toMatchObject({ ok: false, code: "NEEDS_SPEC" });
  });
});

test("reads a domain's vCPUs and memory with libvirt's defaults", () => {
  expect(
    domainSize(
      domain("<memory unit='MiB'>512</memory><vcpu current='2'>4</vcpu><devices><memballoon model='none'/></devices>"),
    ),
  ).toEqual({
    vcpusMaximum: 4,
    vcpusCurrent: 2,
    memoryKib: 524288,
    currentMemoryKib: 524288,
    memoryMaximumKib: 524288,
    balloon: false,
  });
});

test("the comparison cache reuses a result for the same inputs, and recomputes for others", () => {
  const cache = new ComparisonCache();
  let computed = 0;
  const lookUp = (...texts: string[]) => cache.memoize("domain g", texts, () => ++computed);
  expect([lookUp("a", "b"), lookUp("a", "b"), lookUp("a", "c"), lookUp("a", "b"), lookUp("a")]).toEqual([
    1, 1, 2, 3, 4,
  ]);
  cache.retain((key) => key !== "domain g");
  expect(cache.size).toBe(0);
});
