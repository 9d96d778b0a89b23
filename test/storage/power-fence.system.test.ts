/** A real fleet whose hosts have BMCs on a management network that partitions do not affect. */
import { writeFileSync } from "node:fs";
import { expect, it, onTestFinished, vi } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import { launcher } from "../support/fleet/fleet-host.ts";
import { executingOn, overlapMs, type RunRecord } from "../support/fleet/run-record.ts";
import { bmcLogin, SimulatedBmc } from "./simulated-bmc.ts";

vi.setConfig({ testTimeout: 400_000 });

const address = "10.77.0.100";
const portOf = (host: string) => 6230 + Number(host.slice(1));

it("powers off a partitioned host before any of its guests starts elsewhere", async () => {
  const names = ["a", "b", "c", "d"];
  const bmc = {
    agent: "fence_ipmilan",
    parameters: { ip: address, username: bmcLogin.username, password: { file: "/etc/berth/bmc" } },
    hosts: Object.fromEntries(["h1", "h2", "h3"].map((host) => [host, { ipport: portOf(host) }])),
  };
  await using fleet = await Fleet.start({
    address,
    guests: names.map((name) => ({ name, disk: "unlocked" })),
    config: [`fencing: ${JSON.stringify({ devices: { bmc } })}`],
    prepare: (hosts) => {
      for (const host of hosts) writeFileSync(host.disk("/etc/berth/bmc"), bmcLogin.password, { mode: 0o600 });
    },
  });
  const offAtMs = new Map<string, number>();
  const bmcs = await Promise.all(
    fleet.hosts.map((host) =>
      SimulatedBmc.start({
        address,
        port: portOf(host.name),
        enter: (...command) => fleet.fabric.enter(...command),
        switchPower: async () => host.isUp && offAtMs.set(host.name, await host.powerCut()),
      }),
    ),
  );
  onTestFinished(async () => void (await Promise.all(bmcs.map((each) => each[Symbol.asyncDispose]()))));
  await fleet.settled(names, { withinMs: 180_000 });
  const owners = await Promise.all(names.map((name) => fleet.ownerOf(name)));
  const lost = owners.find((owner, index) => owners.indexOf(owner) !== index) ?? fleet.host("h1");
  const moving = names.filter((_, index) => owners[index] === lost);
  const others = fleet.hosts.filter((host) => host !== lost);
  const cutAtMs = await fleet.partition(
    [lost.name],
    others.map(({ name }) => name),
  );

  const elsewhere = (record: RunRecord) =>
    moving.every((name) => executingOn(record, name).some((host) => host !== lost.name));
  const { spans } = await fleet.until("its guests execute on other hosts", elsewhere, { withinMs: 120_000 });
  expect(overlapMs(spans)).toBe(0);
  expect([...offAtMs.keys()]).toEqual([lost.name]);
  const restarts = spans.filter(
    ({ guest, host, toMs }) => moving.includes(guest) && host !== lost.name && toMs > cutAtMs,
  );
  expect(Math.min(...restarts.map(({ fromMs }) => fromMs))).toBeGreaterThan(offAtMs.get(lost.name) ?? Number.NaN);
  // Each of the two new owners may send "off".
  expect(bmcs.flatMap(({ requests }) => requests).join()).toMatch(/^off(,off)?$/);

  const survivor = await fleet.ownerOf(moving[0] ?? "");
  const output = await survivor.libvirtd.run("sh", "-c", `${launcher} doctor; ${launcher} events; true`);
  expect(output.stdout).toContain(`bmc: the status of ${lost.name} is off`);
  expect(output.stdout).toContain(`${lost.name} fenced from the disks of ${moving[0]}`);
  const bundle = `${launcher} debug bundle /etc/berth/debug.tgz >&2; tar -xzOf /etc/berth/debug.tgz`;
  const { stdout } = await survivor.libvirtd.run("sh", "-c", bundle);
  expect(stdout).toContain("fence_ipmilan");
  expect(stdout + output.stdout).not.toContain(bmcLogin.password);
});
