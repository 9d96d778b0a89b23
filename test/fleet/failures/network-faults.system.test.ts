/** None of these faults may pause a guest. Each host has an address on two networks. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it, onTestFailed, vi } from "vitest";
import { FakeWallClock } from "../../support/faketime.ts";
import { between } from "../../support/fleet/fabric.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { Incident } from "../../support/fleet/incident.ts";
import { agentOf, berth } from "../../support/fleet/moving-fleet.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const names = ["h1", "h2", "h3"];
const soon = { timeout: 90_000, interval: 500 };
let fleet: Fleet;

const sh = (host: FleetHost, line: string) => host.libvirtd.run("sh", "-ec", line);
const onAll = (line: string) => Promise.all(fleet.hosts.map((host) => sh(host, line)));
const drop = (match?: string) =>
  onAll(`nft 'flush chain ip faults in${match ? `; add rule ip faults in iifname eth0 ${match} drop` : ""}'`);
const status = async (name: string) => (await agentOf(fleet.host(name)).status()).items[0];
const finding = async (name: string, code: string) => (await status(name))?.findings?.find((one) => one.code === code);

async function allPathsUp(): Promise<void> {
  for (const name of names) {
    const states = async () => (await status(name))?.network?.paths.map(({ state }) => state);
    await expect.poll(states, soon).toEqual(["up", "up", "up", "up"]);
  }
}

async function printPaths(): Promise<void> {
  for (const host of fleet.hosts)
    console.error(host.name, JSON.stringify((await status(host.name))?.network), (await berth(host, "events")).stdout);
}

async function withoutPause(title: string, fault: () => Promise<void>): Promise<void> {
  onTestFailed(printPaths);
  const incident = await Incident.begin(fleet, title);
  await fault();
  incident.fault();
  const { record } = await incident.finish({ undisturbed: fleet.guests });
  // Ignore the paused probe domains that `berth doctor` starts.
  const events = record.events.filter(({ guest }) => fleet.guests.includes(guest));
  expect(events.filter(({ event, atMs }) => event === "suspended" && atMs > incident.sinceMs)).toEqual([]);
}

beforeAll(async () => {
  const guests = names.map((host) => ({ name: `on-${host}`, host }));
  fleet = await Fleet.start({ profile: "lan", guests, berth: false });
  await onAll("nft 'add table ip faults; add chain ip faults in { type filter hook input priority 0; }'");
  // Disable segmentation offload, with which a veth pair would pass many segments as one packet.
  await onAll("ip link set eth0 gso_max_segs 1");
  for (const [index, host] of fleet.hosts.entries()) {
    await sh(host, `ip address add 10.78.0.${index + 1}/24 dev eth0`);
    const [one, other] = [host.address, `10.78.0.${index + 1}`].map((ip) => `/ip4/${ip}/tcp/7946`);
    await berth(host, `fleet address ${one} ${other} --listen ${one} --listen ${other}`);
  }
  await fleet.startBerth();
});

afterAll(() => fleet?.stop());

it("a healthy fleet has no network finding", async () => {
  await fleet.calm(fleet.guests);
  await allPathsUp();
  for (const name of names)
    expect((await status(name))?.network).toMatchObject({ black_holes: [], flapping: [], clock_skew: [] });
});

it.each(["10.77.0.", "10.78.0."])("the loss of network %s0 pauses no guest and is reported on every host", (network) =>
  withoutPause(`${network}0 fails`, async () => {
    await drop(`ip daddr ${network}0/24`);
    for (const name of names)
      await expect.poll(async () => (await finding(name, "NETWORK_LOST"))?.headline, soon).toContain(network);
    await drop();
    await allPathsUp();
  }),
);

it("outages of half a lease pause no guest and are reported as flapping", () =>
  withoutPause("the switch fails repeatedly", async () => {
    const { fenceMs, renewMs } = fleet.profile;
    for (let round = 0; round < 12 && (await finding("h1", "LINK_FLAPPING")) === undefined; round += 1) {
      await fleet.cut([...between(["h1"], ["h2", "h3"]), ...between(["h2"], ["h3"])]);
      await fleet.pass(fenceMs / 2);
      await fleet.heal();
      await fleet.pass(2 * renewMs + renewMs / 6);
    }
    expect(await finding("h1", "LINK_FLAPPING")).toBeDefined();
  }));

it("a policy push succeeds across an MTU black hole, which status and doctor report until it is repaired", () =>
  withoutPause("large packets are lost", async () => {
    const h1 = fleet.host("h1");
    const policy = readFileSync(h1.disk("/etc/berth/policy/promises.cf"), "utf8");
    writeFileSync(h1.disk("/etc/berth/big.cf"), `${policy}\n# ${randomBytes(20_000).toString("hex")}\n`, {
      mode: 0o600,
    });
    await drop("ip length > 1400");
    expect(await berth(h1, "policy push /etc/berth/big.cf --wait")).toMatchObject({ code: 0 });
    await expect.poll(() => finding("h1", "MTU_BLACK_HOLE"), soon).toBeDefined();
    expect((await berth(h1, "doctor")).stdout).toContain("MTU");
    await drop();
    await expect.poll(() => finding("h1", "MTU_BLACK_HOLE"), soon).toBeUndefined();
  }));

it("an address that was missing when the agent started is used once it returns", async () => {
  // Only the addresses of a host that h1 dials have a path state.
  const host = fleet.host((await status("h1"))?.network?.paths[0]?.host ?? "");
  const address = `10.78.0.${host.name.slice(1)}`;
  await sh(host, `ip address del ${address}/24 dev eth0`);
  await host.restart("agent");
  const headline = async () => (await finding(host.name, "NETWORK_LOST").catch(() => undefined))?.headline;
  await expect.poll(headline, soon).toContain(address);
  await sh(host, `ip address add ${address}/24 dev eth0`);
  await allPathsUp();
});

it("clock skew is reported until the clock is corrected", { tags: "faketime" }, async () => {
  using clock = new FakeWallClock();
  clock.setOffset(-120);
  for (const [name, value] of Object.entries(clock.environment)) vi.stubEnv(name, value);
  await fleet
    .host("h3")
    .restart("agent")
    .finally(() => vi.unstubAllEnvs());
  const lines = async () => (await finding("h1", "CLOCK_SKEW"))?.lines;
  await expect.poll(lines, soon).toEqual([expect.stringMatching(/^h3 is 12\d s behind h1$/)]);
  clock.setOffset(0);
  await expect.poll(lines, soon).toBeUndefined();
});
