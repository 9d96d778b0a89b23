import { readdirSync, readFileSync } from "node:fs";
import { elementsOf, hostNeedOf, parseXml, uncheckedElements, type XmlElement } from "@berth/domain-xml";
import { expect, test } from "vitest";
import { startLibvirtd } from "../support/libvirtd.ts";
import { tinyGuestXml } from "../support/tiny-guest.ts";

function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

const schemas = "/usr/share/libvirt/schemas";
const descendants = (element: XmlElement): XmlElement[] => [element, ...elementsOf(element).flatMap(descendants)];

test("every element of libvirt's schema is classified", () => {
  const files = readdirSync(schemas).filter((name) => /common|types|params|domainoverrides/.test(name));
  const all = files.flatMap((name) => descendants(rootOf(readFileSync(`${schemas}/${name}`, "utf8"))));
  const patterns = Map.groupBy(
    all.filter(({ name }) => name === "define"),
    ({ attributes }) => attributes.get("name"),
  );
  const needs = new Map<string, string | undefined>();
  const walk = (node: XmlElement, above: readonly string[], open: readonly string[]): void => {
    const name = node.attributes.get("name") ?? "*";
    const path = node.name === "element" && name !== "domain" ? [...above, name] : above;
    if (path !== above) needs.set(path.join("/"), hostNeedOf(path));
    if (path !== above && hostNeedOf(path) === "unchecked") return;
    if (node.name !== "ref") for (const child of elementsOf(node)) walk(child, path, open);
    else if (!open.includes(name)) for (const pattern of patterns.get(name) ?? []) walk(pattern, path, [...open, name]);
  };
  walk(rootOf("<ref name='domain'/>"), [], []);
  expect(needs.size).toBeGreaterThan(600);
  const unlisted = [...needs].flatMap(([path, need]) => (need === undefined ? path : []));
  // The table is written for libvirt 9.0. What later releases add must be reported as unchecked.
  const isNewer = needs.has("devices/crypto");
  const nested = (path: string) => path.split("/").reduceRight((inner, name) => `<${name}>${inner}</${name}>`, "");
  const isReported = (path: string) =>
    uncheckedElements(rootOf(`<domain type='kvm'>${nested(path)}</domain>`)).length > 0;
  expect(unlisted.filter((path) => !(isNewer && isReported(path)))).toEqual([]);
});

test("unknown elements and unusual back ends are reported as unchecked", () => {
  const devices = "<future/><lease/><interface type='vhostuser'/><serial type='tcp'><source mode='connect'/></serial>";
  expect(uncheckedElements(rootOf(tinyGuestXml({ name: "odd", devices })))).toEqual([
    "devices/future",
    "devices/lease",
    "devices/interface[type=vhostuser]",
    "devices/serial[type=tcp]",
  ]);
});

const filter = (name: string, inner = "") =>
  `echo "<filter name='${name}'>${inner}</filter>" | virsh nwfilter-define /dev/stdin`;
const guests = {
  plain: {},
  address: { devices: "<graphics type='vnc' listen='192.0.2.1'/><video><model type='none'/></video>" },
  port: { devices: "<graphics type='vnc' port='5977'/><video><model type='none'/></video>" },
  filter: {
    devices:
      "<interface type='bridge'><source bridge='br0'/><model type='virtio'/><rom enabled='no'/><filterref filter='outer'/></interface>",
  },
  log: { devices: "<serial type='pty'><log file='/run/logs/console'/></serial>" },
  socket: { devices: "<serial type='unix'><source mode='bind' path='/run/logs/socket'/></serial>" },
  random: { devices: "<rng model='virtio'><backend model='random'>/run/logs/seed</backend></rng>" },
  pinned: { extra: "<cputune><vcpupin vcpu='0' cpuset='0'/></cputune>" },
  cpu: { extra: "<cputune><vcpupin vcpu='0' cpuset='999'/></cputune>" },
  node: { extra: "<numatune><memory nodeset='63'/></numatune>" },
  pages: { extra: "<memoryBacking><hugepages><page size='4' unit='MiB'/></hugepages></memoryBacking>" },
};

const forecast = `
  const { libvirtHostFit } = await import("${new URL("../../packages/drivers/src/libvirt/libvirt-host-fit.ts", import.meta.url)}");
  const { diskHost } = await import("${new URL("../../packages/storage/src/index.ts", import.meta.url)}");
  const fit = libvirtHostFit("qemu:///system");
  for (const [name, xml] of JSON.parse(process.argv[1]))
    if ((await fit.shortfalls(fit.requirementsOf(xml), { disks: diskHost(), promisedNetworks: new Set() })).size === 0) console.log(name);`;

test.each([
  [
    "equipped",
    `ip address add 192.0.2.1 dev lo; mkdir -m 777 /run/logs; touch /run/logs/seed; ${filter("inner")}`,
    "plain address port filter log socket random pinned",
  ],
  ["bare", 'echo "$0" | virsh create /dev/stdin', "plain pinned"],
])("on the %s host, exactly the ready guests start", async (_, setUp, expected) => {
  await using host = await startLibvirtd();
  const script = `ip link add br0 up type bridge; ${setUp}; ${filter("outer", "<filterref filter='inner'/>")}`;
  await host.run("sh", "-ec", script, tinyGuestXml({ name: "neighbor", ...guests.port }));
  const definitions = Object.entries(guests).map(([name, parts]) => [name, tinyGuestXml({ name, ...parts })] as const);
  const { stdout } = await host.run(
    process.execPath,
    "--input-type=module",
    "-e",
    forecast,
    JSON.stringify(definitions),
  );
  const started: string[] = [];
  for (const [name, xml] of definitions)
    await host.run("sh", "-c", 'echo "$0" | virsh create /dev/stdin', xml).then(
      () => started.push(name),
      () => {},
    );
  expect({ ready: stdout.trim().replaceAll("\n", " "), started: started.join(" ") }).toEqual({
    ready: expected,
    started: expected,
  });
});
