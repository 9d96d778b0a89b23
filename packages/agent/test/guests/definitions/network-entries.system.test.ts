import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { entryKey, networkEntries, parseXml } from "@berth/domain-xml";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { fleetPolicy } from "../../policy/fleet-policy.ts";
import { type DefinitionFixture, openFixture } from "./definition-fixture.ts";

let fixture: DefinitionFixture;

beforeAll(async () => {
  fixture = await openFixture();
});
afterAll(() => fixture?.close());
beforeEach(() => converge("", "delete").then(() => {}));

async function converge(body: string, state = "create") {
  const [spec, policy] = [join(fixture.directory, "lan.xml"), join(fixture.directory, "policy.cf")];
  writeFileSync(spec, `<network><name>lan</name>${body}</network>`);
  writeFileSync(policy, fleetPolicy([{ name: "lan", type: "kvm_net", state, resources: { env_spec: spec } }]));
  return (await fixture.berth.converge({ files: [policy], ignoreLocks: true })).promises[0];
}

function entriesIn(xml: string): readonly string[] {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  return networkEntries(parse.root).map(entryKey).sort();
}
const entriesOf = (body: string) => entriesIn(`<network>${body}</network>`);
const entries = async (...options: string[]) =>
  entriesIn(await fixture.libvirtd.virsh("net-dumpxml", "lan", ...options));

const mac = (number: number) => `52:54:00:00:00:0${number}`;
const host = (card: number, last: number, name = "") =>
  `<host mac='${mac(card)}' ${name && `name='${name}'`} ip='10.9.0.${last}'/>`;
const range = (start: number, end: number) => `<range start='10.9.0.${start}' end='10.9.0.${end}'/>`;
const ip = (...dhcp: string[]) =>
  `<ip address='10.9.0.1' prefix='24'>${dhcp.length === 0 ? "" : `<dhcp>${dhcp.join("")}</dhcp>`}</ip>`;
const ip6 = (last: number) =>
  `<ip family='ipv6' address='fd09::1' prefix='64'><dhcp><host name='six' ip='fd09::${last}'/></dhcp></ip>`;
const dns = (...records: string[]) => `<dns>${records.join("")}</dns>${ip()}`;
const named = (last: number, ...names: string[]) =>
  `<host ip='10.9.0.${last}'>${names.map((name) => `<hostname>${name}</hostname>`).join("")}</host>`;
const txt = (name: string, value: string) => `<txt name='${name}' value='${value}'/>`;
const srv = (target: string, port: number) => `<srv service='ldap' protocol='tcp' target='${target}' port='${port}'/>`;
const group = (name: string, isDefault = false) => `<portgroup name='${name}'${isDefault ? " default='yes'" : ""}/>`;
const forward = (mode: string, ...devices: string[]) =>
  `<forward mode='${mode}'>${devices.map((dev) => `<interface dev='${dev}'/>`).join("")}</forward>`;

test.each([
  ["another MAC address for a reservation", ip(host(1, 11)), ip(host(2, 11))],
  ["swapped addresses", ip(host(1, 11), host(2, 12)), ip(host(1, 12), host(2, 11))],
  ["swapped names", ip(host(1, 11, "a"), host(2, 12, "b")), ip(host(1, 11, "b"), host(2, 12, "a"))],
  ["a chain of addresses", ip(host(1, 11), host(2, 12), host(3, 13)), ip(host(1, 12), host(2, 13), host(3, 14))],
  ["one reservation from three", ip(host(1, 11), host(2, 12), host(3, 13, "c")), ip(host(1, 12, "c"))],
  ["another end of a range", ip(range(100, 120)), ip(range(100, 150))],
  ["its first DHCP entries", ip(), ip(range(100, 120), host(1, 11))],
  ["another IPv6 reservation", ip(host(1, 11)) + ip6(11), ip(host(1, 11)) + ip6(12)],
  ["swapped DNS hosts", dns(named(11, "a"), named(12, "b")), dns(named(11, "b"), named(12, "a"))],
  ["one address less for a name", dns(named(11, "a"), named(12, "a")), dns(named(12, "a", "b"))],
  ["its first DNS records", ip(), dns(txt("a", "1"), srv("a", 1), named(11, "a"))],
  ["other TXT records", dns(txt("a", "1"), txt("b", "2")), dns(txt("b", "1"), txt("c", "2"))],
  ["other SRV records", dns(srv("a", 1), srv("b", 2)), dns(srv("b", 1), srv("c", 2))],
  ["another default port group", group("a") + group("b", true), group("a", true) + group("b")],
  ["other forward interfaces", forward("bridge", "a", "b"), forward("bridge", "c", "a")],
  ["another interface for NAT", forward("nat", "a") + ip(), forward("nat", "b") + ip()],
])("an active network gets %s live, and back", async (_, before, after) => {
  expect(await converge(before)).toMatchObject({ outcome: "repaired" });
  for (const body of [after, before]) {
    const report = await converge(body);
    expect([report?.outcome, report?.pending], report?.reason).toEqual(["repaired", []]);
    expect([await entries(), await entries("--inactive")]).toEqual([entriesOf(body), entriesOf(body)]);
    expect(await converge(body)).toMatchObject({ outcome: "kept", steps: [], pending: [] });
  }
});

test("a call that fails undoes the whole change, and fails the promise at each run", async () => {
  const before = `<dns>${txt("a", "1")}</dns>${ip(host(1, 11))}`;
  const after = (name: string) => `<dns>${txt(name, "1")}</dns>${ip(host(2, 11))}`;
  const dnsmasq = () =>
    fixture.libvirtd.run(
      "sh",
      "-ec",
      "kill -0 $(cat /run/libvirt/network/lan.pid); cat /var/lib/libvirt/dnsmasq/lan.hostsfile",
    );
  await converge(before);
  for (const _ of [1, 2]) {
    // libvirt accepts a name of this length and keeps it, although dnsmasq then does not start.
    expect(await converge(after("b".repeat(64)))).toMatchObject({ outcome: "failed" });
    expect([await entries(), await entries("--inactive")]).toEqual([entriesOf(before), entriesOf(before)]);
    expect((await dnsmasq()).stdout).toBe(`${mac(1)},10.9.0.11\n`);
  }
  expect(await converge(after("b"))).toMatchObject({ outcome: "repaired" });
  expect((await dnsmasq()).stdout).toBe(`${mac(2)},10.9.0.11\n`);
});

test.each([
  ["two hosts with one address", ip(host(1, 11)), ip(host(2, 11), host(3, 11))],
  ["the removal of one of two similar SRV records", dns(srv("a", 1), srv("a", 2)), dns(srv("a", 1))],
])("%s fails the promise and leaves the list alone, until the network restarts", async (_, before, after) => {
  await converge(before);
  for (const _ of [1, 2, 3]) {
    expect(await converge(after)).toMatchObject({ outcome: "failed", failure: { code: "NETWORK_NEEDS_RESTART" } });
    expect(await entries()).toEqual(entriesOf(before));
  }
  for (const command of ["net-destroy", "net-start"]) await fixture.libvirtd.virsh(command, "lan");
  expect(await converge(after)).toMatchObject({ outcome: "kept", pending: [] });
  expect(await entries()).toEqual(entriesOf(after));
});

test("a promised entry is restored, and one that an operator has added stays", async () => {
  await converge(ip(host(1, 11)));
  await fixture.libvirtd.virsh("net-update", "lan", "delete", "ip-dhcp-host", host(1, 11), "--live");
  await fixture.libvirtd.virsh("net-update", "lan", "add", "ip-dhcp-host", host(5, 15), "--live");
  await converge(ip(host(1, 11), host(2, 12)));
  expect(await entries()).toEqual(entriesOf(ip(host(1, 11), host(2, 12), host(5, 15))));
});

test("the entries of another subnet wait for it", async () => {
  const before = `<dns>${named(11, "a")}</dns>${ip(host(1, 11))}`;
  await converge(before);
  const report = await converge(before.replaceAll("10.9.0", "10.8.0"));
  expect(report?.pending.map(({ what }) => what).join()).toMatch(/10\.8\.0\.11.*10\.8\.0\.1 wanted/);
  expect(await entries()).toEqual(entriesOf(before));
});
