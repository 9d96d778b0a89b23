/** The cases in which a fleet must differ from one libvirt host, and say so. The differential test has the others. */
import { parseXml, uncheckedElements, withDomainName } from "@berth/domain-xml";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { fleetGuestXml, type GuestPromise } from "../support/fleet/fleet-policy.ts";
import { agentOf, berth } from "../support/fleet/moving-fleet.ts";

const images = "/var/lib/libvirt/images";
const disk = (path: string) =>
  `<disk type='file'><driver type='qcow2'/><source file='${path}'/><target dev='vda'/></disk>`;
const sh = async (host: FleetHost, script: string, ...args: string[]) =>
  (await host.libvirtd.run("sh", "-ec", script, ...args)).stdout;
const said = (host: FleetHost, line: string) => berth(host, line).then(({ stdout, stderr }) => stdout + stderr);
const template = (byte: number) =>
  `truncate -s 1M ${images}/base; qemu-io -f raw -c 'write -P ${byte} 512k 1' ${images}/base`;

let fleet: Fleet;
let [h1, h2, h3] = [] as unknown as [FleetHost, FleetHost, FleetHost];

beforeAll(async () => {
  const later = ["cloned", "local", "edited", "odd", "front", "back", "reused", "blue", "green"];
  fleet = await Fleet.start({ profile: "lan", guests: [], later, config: ["pass_period: 1"] });
  [h1, h2, h3] = [fleet.host("h1"), fleet.host("h2"), fleet.host("h3")];
  await fleet.calm([]);
});
afterAll(() => fleet.stop());

const promise = (...guests: GuestPromise[]) => fleet.setPolicy([...fleet.promises, ...guests], [{ name: "private" }]);
const itemOf = async (guest: string) => (await agentOf(h1).list("guests")).items.find(({ name }) => name === guest);

async function runOnH1(guest: GuestPromise): Promise<void> {
  await sh(h1, `echo "$0" | virsh define /dev/stdin; virsh start ${guest.name}`, fleetGuestXml(guest, fleet.storage));
  promise(guest);
  await fleet.knownOwnerOf(guest.name);
}

test("a guest moves to an identical copy of its template, and never onto another one", async () => {
  await Promise.all([sh(h1, template(1)), sh(h2, template(1)), sh(h3, template(2))]);
  await sh(h1, `qemu-img create -f qcow2 -F raw -b ${images}/base ${fleet.storage}/cloned`);
  await runOnH1({ name: "cloned", devices: disk(`${fleet.storage}/cloned`) });
  await expect.poll(async () => (await itemOf("cloned"))?.failover?.ready).toEqual(["h2"]);
  expect(await said(h1, "move cloned --to h3 --yes")).toContain(`${images}/base is not the image`);
  expect((await berth(h1, "move cloned --to h2 --yes")).code).toBe(0);
  await berth(h1, "stop cloned --yes");
  await sh(h2, template(3));
  await berth(h1, "start cloned --no-wait");
  expect((await fleet.ownerOf("cloned")).name).toBe("h1");
});

test("a drain and a removal name a stopped guest whose disk is local", async () => {
  await sh(h2, `qemu-img create -f qcow2 ${images}/local 1M`);
  promise({ name: "local", devices: disk(`${images}/local`) });
  await fleet.knownOwnerOf("local");
  await berth(h1, "stop local --yes");
  await expect.poll(() => said(h1, "drain h2 --dry-run")).toContain("h2 has the only data of local");
  expect(await said(h1, "fleet remove h2 --yes")).toContain("only data of local");
});

test("a change is reverted, with an event, only once the guest could start with the result", async () => {
  const path = `${fleet.storage}/spare`;
  await sh(h1, `qemu-img create -f qcow2 ${path} 1M`);
  await runOnH1({ name: "edited", devices: disk(path) });
  await expect.poll(() => sh(h1, "cat /var/lib/berth/applied/*")).toContain(path);
  await sh(h1, `mv ${path} ${path}.away; virsh detach-disk edited vda --config`);
  await expect.poll(() => said(h1, "status")).toContain("a revert would keep the guest from starting");
  expect(await sh(h1, "virsh dumpxml --inactive edited")).not.toContain(path);
  await sh(h1, `mv ${path}.away ${path}`);
  await expect
    .poll(() => said(h1, "events guest/edited"))
    .toMatch(/reverted to policy \(devices\/disk.*missing now.*berth import edited/);
});

test("an unchecked element is reported, and blocks nothing", async () => {
  await runOnH1({
    name: "odd",
    edit: (xml) => xml.replace("<devices>", "<perf><event name='cmt' enabled='no'/></perf><devices>"),
  });
  await expect
    .poll(async () => (await itemOf("odd"))?.failover)
    .toMatchObject({ ready: ["h2", "h3"], unchecked: ["perf"] });
  expect(await said(h2, "status")).toContain("odd: not checked: perf");
});

test("guests on a network without an uplink start together, and a plan that parts them names it", async () => {
  const devices =
    "<interface type='network'><source network='private'/><model type='virtio'/><rom enabled='no'/></interface>";
  promise({ name: "front", devices }, { name: "back", devices });
  expect((await fleet.knownOwnerOf("front")).name).toBe((await fleet.knownOwnerOf("back")).name);
  expect(await said(h1, "move front --dry-run")).toContain("network private has no uplink");
});

test.each(["debian11", "win10"])(
  "virt-install's definition for %s has nothing unchecked",

  async (os) => {
    const install = `virt-install --name ${os} --osinfo ${os} --import --disk ${images}/base --check all=off --print-xml`;
    const parse = parseXml(
      await sh(
        h3,
        `touch ${images}/base; ${install} | virsh -q define /dev/stdin; virsh dumpxml ${os}; virsh -q undefine ${os}`,
      ),
    );
    expect(parse.ok && uncheckedElements(parse.root)).toEqual([]);
  },
);

test("a guest that was off when first promised starts where its snapshots are, and its name can be used again", async () => {
  const guest = { name: "reused", devices: disk(`${fleet.storage}/reused`) };
  const [others, create] = [fleet.promises, `qemu-img create -f qcow2 ${fleet.storage}/reused 1M`];
  const setState = (state: "running" | "delete") =>
    fleet.setPolicy([...others, { ...guest, state }], [{ name: "private" }]);
  await sh(
    h1,
    `${create}; echo "$0" | virsh define /dev/stdin; virsh snapshot-create-as reused first`,
    fleetGuestXml(guest, fleet.storage),
  );
  await fleet.pass(1_000);
  setState("running");
  expect((await fleet.knownOwnerOf("reused")).name).toBe("h1");
  await berth(h1, "stop reused --yes");
  setState("delete");
  await expect.poll(() => sh(h1, "virsh list --all --name")).not.toContain("reused");
  await sh(h1, `rm ${fleet.storage}/reused; ${create}`);
  setState("running");
  expect(await (await fleet.ownerOf("reused")).libvirtd.virsh("snapshot-list", "reused")).toBe("");
});

test("a guest keeps its snapshots when it takes the name that another guest leaves", async () => {
  const others = fleet.promises;
  const [blue, green] = ["blue", "green"].map((name) => ({ name, devices: disk(`${fleet.storage}/${name}`) })) as [
    GuestPromise,
    GuestPromise,
  ];
  for (const guest of [blue, green]) {
    await sh(h1, `qemu-img create -f qcow2 ${fleet.storage}/${guest.name} 1M`);
    await runOnH1(guest);
    await h1.libvirtd.virsh("snapshot-create-as", guest.name, `of-${guest.name}`);
    await berth(h1, `stop ${guest.name} --yes`);
  }
  const renamed = (guest: GuestPromise, name: string) => ({
    name,
    edit: () => withDomainName(fleetGuestXml(guest, fleet.storage), name),
  });
  fleet.setPolicy([...others, renamed(blue, "retired"), renamed(green, "blue")], [{ name: "private" }]);
  await expect.poll(async () => (await itemOf("retired"))?.state).toBe("running");
  await berth(h1, "start blue --timeout 20s");
  expect(
    await sh(h1, "for guest in retired blue; do virsh -q domstate $guest; virsh -q snapshot-list $guest --name; done"),
  ).toBe("running\nof-blue\nrunning\nof-green\n");
});

test("a host that leaves undefines other hosts' guests, and keeps the one whose data it has", async () => {
  h2.daemon("agent").signal("SIGTERM");
  await h2.daemon("agent").ended;
  expect(await said(h2, "fleet leave --force --reason test --operator ops --yes")).toContain("undefined here: cloned");
  expect(await sh(h2, "virsh list --inactive --name")).toBe("local\n\n");
  expect(await sh(h2, "cat /var/lib/berth/replaced/*/domain.xml")).toContain("<name>cloned<");
});

test("an isolated host does not say that its paused guests run nowhere", async () => {
  await fleet.partition(["h1"], ["h2", "h3"]);
  await expect.poll(async () => (await itemOf("odd"))?.state).toBe("paused");
  const status = await said(h1, "status -o json");
  expect(status).toContain("GUEST_UNSEEN");
  expect(status).not.toContain("GUEST_NOWHERE");
});
