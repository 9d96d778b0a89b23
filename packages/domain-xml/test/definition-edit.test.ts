import { type EditScope, type EditVersions, editDefinition, writeXml } from "@berth/domain-xml";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { definitionPairs, root } from "./support/definition-pairs.ts";

const domain = (inside: string) => root(`<domain type='kvm'><name>g</name>${inside}</domain>`);
const flat = (xml: string) => xml.replaceAll(/>\s+</g, "><").trim();

/** Merges the change from `from` to `to` into `onto`, with policy stating exactly `to`. */
function changed(from: string, to: string, onto: string, scope: EditScope = "changes") {
  const [before, after, now] = [from, to, onto].map(domain);
  if (before === undefined || after === undefined || now === undefined) throw new Error("no texts");
  const texts: EditVersions = { from: before, to: after, onto: now, stated: after, statedBefore: before };
  const { definition, differences } = editDefinition(texts, scope);
  return { xml: flat(writeXml(definition)), paths: differences.map(({ path }) => path), differences };
}

const disk = (dev: string, file: string, more = "") =>
  `<disk type='file' device='disk'><source file='${file}'/>${more}<target dev='${dev}' bus='virtio'/></disk>`;
const devices = (...list: readonly string[]) => `<devices>${list.join("")}</devices>`;

describe("merging a policy change", () => {
  test("applies the change and keeps the operator's other changes", () => {
    const { xml, paths } = changed(
      `<title>a</title><memory>1024</memory>${devices(disk("vda", "/a"))}`,
      `<title>b</title><memory>1024</memory>${devices(disk("vda", "/a"))}`,
      `<title>a</title><memory>1024</memory><on_crash>restart</on_crash>${devices(disk("vda", "/a"), disk("vdb", "/own"))}`,
    );
    expect(paths).toEqual(["title"]);
    expect(xml).toContain("<title>b</title>");
    expect(xml).toContain("<on_crash>restart</on_crash>");
    expect(xml).toContain("/own");
  });

  test("removes a device that policy removed, but not one that policy never had", () => {
    const { xml, paths } = changed(
      devices(disk("vda", "/a"), disk("vdb", "/b")),
      devices(disk("vda", "/a")),
      devices(disk("vda", "/a"), disk("vdb", "/b"), disk("vdc", "/own")),
    );
    expect(paths).toEqual(["devices/disk[vdb]"]);
    expect(xml).not.toContain("vdb");
    expect(xml).toContain("vdc");
  });

  test("empties a drive whose medium was removed from policy", () => {
    const drive = (medium: string) => devices(`<disk type='file' device='cdrom'>${medium}<target dev='hdc'/></disk>`);
    const { xml } = changed(drive("<source file='/1.iso'/>"), drive(""), drive("<source file='/1.iso'/>"));
    expect(xml).not.toContain("1.iso");
  });

  test("lets libvirt pick the address of a new device, and keeps the addresses of the others", () => {
    const nic = (mac: string, slot = "") => {
      const address = slot === "" ? "" : `<address type='pci' slot='${slot}'/>`;
      return `<interface type='user'><mac address='52:54:00:00:00:0${mac}'/>${address}</interface>`;
    };
    const { definition } = editDefinition(
      {
        from: domain(devices(nic("1", "0x03"))),
        to: domain(devices(nic("2", "0x03"), nic("1", "0x04"))),
        onto: domain(devices(nic("1", "0x03"))),
        stated: domain(devices(nic("2"), nic("1"))),
      },
      "changes",
    );
    expect(flat(writeXml(definition))).toContain(devices(nic("2"), nic("1", "0x03")));
  });

  test("inserts serial ports in policy order, because the first one is the console", () => {
    const port = (number: number) => `<serial type='pty'><target port='${number}'/></serial>`;
    const all = devices(port(0), port(1), port(2));
    expect(changed(devices(port(1)), all, devices(port(1))).xml).toContain(all);
  });

  test("adds the namespace declaration of a new element", () => {
    const named =
      "<domain xmlns:qemu='urn:q'><name>g</name><qemu:commandline><qemu:arg value='-S'/></qemu:commandline></domain>";
    const [from, to] = [root("<domain><name>g</name></domain>"), root(named)];
    const { definition } = editDefinition({ from, to, onto: from, stated: to }, "changes");
    expect(writeXml(definition)).toMatch(/^<domain xmlns:qemu='urn:q'>/);
    expect(editDefinition({ from, to, onto: definition, stated: to }, "changes").differences).toEqual([]);
  });

  test("replaces an ordered list as a whole", () => {
    const boot = (...order: readonly string[]) => `<os>${order.map((dev) => `<boot dev='${dev}'/>`).join("")}</os>`;
    const { xml, paths } = changed(boot("hd", "cdrom"), boot("cdrom", "hd"), boot("hd", "cdrom"));
    expect(paths).toEqual(["os/boot"]);
    expect(xml).toContain("<boot dev='cdrom'/><boot dev='hd'/>");
  });

  test("replaces a metadata element as a whole", () => {
    const note = (value: string) => `<metadata><a:note xmlns:a='urn:a'><a:item>${value}</a:item></a:note></metadata>`;
    expect(changed(note("1"), note("2"), note("3")).xml).toContain("<a:item>2</a:item>");
  });
});

describe("adopting an existing definition", () => {
  test("applies what policy states and keeps the rest, including extra disks", () => {
    const { xml, paths } = changed(
      "",
      `<title>b</title>${devices(disk("vda", "/a"))}`,
      `<title>a</title><on_crash>restart</on_crash>${devices(disk("vda", "/a"), disk("vdb", "/b"), "<rng/>")}`,
      "owned",
    );
    expect(paths).toEqual(["title"]);
    expect(xml).toContain("vdb");
    expect(xml).toContain("<on_crash>restart</on_crash>");
    expect(xml).toContain("<rng/>");
  });
});

test("does not confuse two keyless devices of one kind, in any order", () => {
  const [one, two] = [
    "<console type='pty'><target type='serial'/></console>",
    "<console type='pty'><target type='virtio'/></console>",
  ];
  expect(changed(devices(one, two), devices(two, one), devices(one, two)).paths).toEqual([]);
  expect(changed(devices(one), devices(one, two), devices(one, two)).paths).toEqual([]);
});

test.each([
  ["<memory unit='MiB'>1024</memory>", "<memory unit='GiB'>1</memory>", []],
  ["<memory unit='MiB'>1</memory>", "<memory unit='GiB'>1</memory>", ["memory"]],
  [
    "<cpu><numa><cell memory='1' unit='MiB'/></numa></cpu>",
    "<cpu><numa><cell memory='1' unit='GiB'/></numa></cpu>",
    ["cpu/numa/cell@memory"],
  ],
  ["<vcpu cpuset='0-3,^1'>4</vcpu>", "<vcpu cpuset='0,2,3'>4</vcpu>", []],
  ["<vcpu cpuset='0-3'>4</vcpu>", "<vcpu cpuset='0,2,3'>4</vcpu>", ["vcpu@cpuset"]],
])("compares values and not their spelling: %s and %s", (from, to, paths) => {
  expect(changed(from, to, from).paths).toEqual(paths);
});

test("differences contain no secrets", () => {
  const display = (passwd: string) => devices(`<graphics type='vnc' port='5901' passwd='${passwd}'/>`);
  const { xml, differences } = changed(display("0ld"), display("n3w"), display("0ld"));
  expect(xml).toContain("n3w");
  expect(differences).toHaveLength(1);
  expect(JSON.stringify(differences)).not.toMatch(/n3w|0ld/);
});

describe("any captured libvirt definition", () => {
  const texts = (["qemu", "test", "network"] as const).flatMap(definitionPairs).map(({ inactive }) => root(inactive));
  const some = fc.constantFrom(...texts);

  test("yields no differences when merged onto itself, in any scope and element order", () => {
    for (const text of texts) {
      for (const scope of ["changes", "stated", "owned", "running"] as const) {
        const onto = { ...text, children: text.children.toReversed() };
        expect(editDefinition({ from: undefined, to: text, onto, stated: text }, scope).differences).toEqual([]);
      }
    }
  });

  test("has no differences left after a change into any other definition is merged", () => {
    fc.assert(
      fc.property(some, some, (from, to) => {
        fc.pre(from.name === to.name);
        const edit = { from, to, stated: to, statedBefore: from };
        const once = editDefinition({ ...edit, onto: from }, "changes");
        expect(editDefinition({ ...edit, onto: once.definition }, "changes").differences).toEqual([]);
      }),
      { numRuns: 200, seed: 1 },
    );
  });
});
