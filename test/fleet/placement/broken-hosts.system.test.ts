import { existsSync, rmSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { agentOf, berth, moveOf, route, startMovingFleet } from "../../support/fleet/moving-fleet.ts";
import { withBallast } from "../../support/fleet/moving-guests.ts";

vi.setConfig({ testTimeout: 300_000 });
const soon = { timeout: 40_000, interval: 500 };
const sh = async ({ libvirtd }: FleetHost, line: string) => (await libvirtd.run("sh", "-ec", line)).stdout.trim();
const said = async (host: FleetHost, line: string) => {
  const { stdout, stderr } = await berth(host, line);
  return `${stdout}${stderr}`.replace(/\s+/g, " ");
};
const planOf = (host: FleetHost, guest: string) => agentOf(host).move(host.name, "plan", { guest });
const nic = (bridge: string) =>
  `<interface type='bridge'><source bridge='${bridge}'/><model type='virtio'/><rom enabled='no'/></interface>`;

test("a drain leaves a failing destination for another, and pending changes travel with the guest", async () => {
  await using fleet = await startMovingFleet({ guests: [{ name: "web1" }] });
  const [h1] = await route(fleet, "web1");
  fleet.setPolicy([{ name: "web1", host: "web", edit: (xml) => xml.replace(">16<", ">64<") }]);
  await expect.poll(() => said(h1, "plan"), soon).toMatch(/web1 memory.*next boot/);
  const broken = fleet.host((await planOf(h1, "web1")).to ?? "");
  const healthy = fleet.host(broken.name === "h2" ? "h3" : "h2");
  broken.setSiteHook("exit 1");
  expect(await berth(h1, "drain --yes --wait --timeout 90s")).toMatchObject({ code: 0 });
  expect(await fleet.ownerOf("web1")).toBe(healthy);
  expect(await said(healthy, "status")).toContain(`web1 on ${broken.name}: a migration to it failed`);
  await agentOf(healthy).reload();
  await expect.poll(() => said(healthy, "plan"), soon).toMatch(/web1 memory.*next boot/);
  broken.setSiteHook("exit 0");
  await healthy.powerCut();
  await fleet.settled(["web1"], { withinMs: 60_000, on: [broken.name] });
});

test("a failover prefers the host whose bridge has a link, and a plan names a bridge that it splits", async () => {
  await using fleet = await startMovingFleet({ guests: [], later: ["web1", "web2"] });
  const h1 = fleet.host("h1");
  const cable = "ip link add eth1 type veth peer name switch; ip link set eth1 master lan up; ip link set switch up";
  for (const host of fleet.hosts)
    await sh(host, `ip link add lan up type bridge; ip link add inner up type bridge; ${cable}`);
  const guests = ["web1", "web2"].map((name) => ({ name, devices: nic("lan") + nic("inner") }));
  fleet.setPolicy(guests.map((guest) => ({ ...guest, host: "h1" })));
  await fleet.calm(fleet.guests);
  fleet.setPolicy(guests);
  await route(fleet, "web1");
  await sh(fleet.host("h2"), "ip link set switch down");
  await expect
    .poll(async () => (await planOf(h1, "web1")).reason, soon)
    .toBe(
      "bridge inner has no uplink, so it reaches only the guests that are on h3 too; not to h2: bridge lan has no uplink: eth1 is down",
    );
  await expect.poll(() => said(fleet.host("h3"), "status"), soon).toContain("web2 on h2: bridge lan has no uplink");
  await h1.powerCut();
  await fleet.settled(fleet.guests, { withinMs: 60_000, on: ["h3"] });
});

test("a host obeys a cordon and a drain from its absence, although the host that took them has died", async () => {
  await using fleet = await startMovingFleet({ guests: [] });
  const [h1, h2, h3] = fleet.hosts as [FleetHost, FleetHost, FleetHost];
  await h3.powerCut();
  await expect.poll(() => said(h1, "status"), soon).toMatch(/h3 .*unreachable/);
  const drain = await berth(h1, "drain h3 --yes");
  expect(drain.code).not.toBe(0);
  expect(drain.stderr).toContain("The drain is stored");
  expect(await berth(h1, "cordon h3")).toMatchObject({ code: 0 });
  await expect.poll(() => said(h2, "status"), soon).toContain("h3 has yet to execute the cordon");
  await h1.powerCut();
  await h2.restart("agent");
  await h3.boot();
  const own = async () => (await agentOf(h3).list("hosts")).items.find(({ name }) => name === "h3");
  await expect.poll(own, soon).toMatchObject({ cordoned: true, draining: true });
  await berth(h3, "undrain");
  await h1.boot();
  await expect.poll(async () => (await h1.snapshot()).storedOrders, soon).toEqual([]);
  expect(await own()).toMatchObject({ cordoned: true, draining: false });
});

test("a guest resumes after 15 s if its destination hangs in the last round", async () => {
  await using fleet = await startMovingFleet({ guests: [{ name: "web1", edit: withBallast }] });
  const [from, to] = await route(fleet, "web1");
  await berth(from, `move web1 --to ${to.name} --bandwidth 1 --no-wait`);
  const sent = async () =>
    Number(/memory_processed\D+(\d+)/.exec(await sh(from, "virsh domjobinfo web1 --rawstats"))?.[1]);
  await expect.poll(sent, { ...soon, interval: 100 }).toBeGreaterThan(5 << 20);
  await to.signalGuest("web1", "STOP");
  await expect.poll(() => sh(from, "virsh domstate web1"), soon).toBe("paused");
  await expect.poll(() => sh(from, "virsh domstate web1"), { ...soon, timeout: 25_000 }).toBe("running");
  await expect.poll(() => moveOf(from, "web1"), soon).toMatchObject({ phase: "failed" });
});

test("starts that hang in a hook delay neither a suspend, nor the lease, nor a guest that has started", async () => {
  const later = ["quick", ...Array.from({ length: 14 }, (_, index) => `slow${index}`)];
  await using fleet = await startMovingFleet({ guests: [{ name: "web1" }], later });
  const h1 = fleet.host("h1");
  const gate = `${fleet.storage}/gate`;
  writeFileSync(gate, "");
  h1.setSiteHook(`touch ${gate}-$1; while [ $1 != quick ] && [ -e ${gate} ]; do sleep 1; done`);
  const others = later.map((name) => ({ name, host: "h1", meta: [`priority=${name === "quick" ? 90 : 10}`] }));
  fleet.setPolicy([{ name: "web1" }, ...others]);
  await expect.poll(() => later.filter((name) => existsSync(`${gate}-${name}`)).length, soon).toBeGreaterThan(3);
  await fleet.settled(["quick"], { withinMs: 30_000 });
  fleet.setPolicy([{ name: "web1", state: "suspended" }, ...others]);
  await expect.poll(() => sh(h1, "virsh domstate web1"), { ...soon, timeout: 10_000 }).toBe("paused");
  expect((await h1.snapshot()).hypervisorProblem).toBeUndefined();
  rmSync(gate);
  await fleet.settled(later, { withinMs: 120_000 });
  expect(await said(h1, "events")).not.toMatch(/LEASE_LOST|failed/);
});
