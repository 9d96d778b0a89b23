import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { laneSlots } from "../../packages/agent/src/guests/action-limiter.ts";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });
const waitOptions = { timeout: 180_000, interval: 100 };
let fleet: Fleet;

/** The container's init script. It logs timestamps while it executes, tagged with a random id for each run. */
const program = `trap 'exit 0' TERM
run=$(cat /proc/sys/kernel/random/uuid)
while :; do echo "$run $(date +%s%3N)" >> /mnt/runs; sleep 0.05; done
`;

const policy = (
  storage: string,
  names = ["web1"],
  hostClass = "any",
) => `body common control { bundlesequence => { "fleet" }; }
bundle agent fleet
{
vars:
  "names" slist => { "${names.join('", "')}" };
guest_environments:
  "lan"
    environment_host => "any",
    environment_type => "zone_net",
    environment_state => "running",
    environment_resources => lan;
  "$(names)"
    environment_host => "${hostClass}",
    environment_type => "zone",
    environment_state => "running",
    environment_resources => container("$(names)");
}
body environment_resources lan
{
  env_spec => "<network><name>lan</name><bridge name='zones'/></network>";
}
body environment_resources container(name)
{
  env_spec => "<domain type='lxc'><name>$(name)</name>
    <memory unit='MiB'>32</memory><vcpu>1</vcpu>
    <os><type>exe</type><init>/bin/sh</init><initarg>/mnt/program</initarg></os>
    <devices><filesystem type='mount'><source dir='/'/><target dir='/'/></filesystem>
    <filesystem type='mount'><source dir='${storage}'/><target dir='/mnt'/></filesystem>
    <interface type='network'><source network='lan'/></interface>
    <console type='pty'/></devices></domain>";
}
`;

function runs(): readonly { readonly firstMs: number; readonly lastMs: number }[] {
  const path = join(fleet.storage, "runs");
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  const byRun = Map.groupBy(lines, (line) => line.split(" ")[0]);
  const times = [...byRun.values()].map((own) => own.map((line) => Number(line.split(" ")[1])));
  return times.map((own) => ({ firstMs: Math.min(...own), lastMs: Math.max(...own) }));
}

async function stateOn({ libvirtd }: FleetHost): Promise<string> {
  const { stdout } = await libvirtd
    .run("virsh", "-q", "-c", "lxc:///system", "domstate", "web1")
    .catch(() => ({ stdout: "absent" }));
  return stdout.trim();
}

async function owner(): Promise<FleetHost> {
  await fleet.calm([]);
  return vi.waitFor(async () => {
    expect(runs()).not.toEqual([]);
    const up = fleet.hosts.filter(({ isUp }) => isUp);
    const states = await Promise.all(up.map(stateOn));
    const running = up.filter((_, index) => states[index] === "running");
    expect(running).toHaveLength(1);
    return running[0] ?? expect.fail("no host");
  }, waitOptions);
}

async function expectFailover(runsBefore: number): Promise<void> {
  await vi.waitFor(() => expect(runs().length).toBeGreaterThan(runsBefore), waitOptions);
  const all = runs();
  const overlaps = all.slice(1).filter(({ firstMs }, index) => firstMs <= (all[index]?.lastMs ?? 0));
  expect(overlaps).toEqual([]);
}

describe("a container", () => {
  beforeAll(async () => {
    fleet = await Fleet.start({ guests: [], later: ["web1"], containers: true, berth: false });
    writeFileSync(join(fleet.storage, "program"), program);
    for (const host of fleet.hosts) host.writePolicy(policy(fleet.storage));
    await fleet.startBerth();
  });
  afterAll(() => fleet?.stop());

  it("is attached to its network, and the libvirt hook refuses a manual start on another host", async () => {
    const first = await owner();
    expect((await first.libvirtd.run("ip", "link", "show", "master", "zones")).stdout).toContain("vnet");
    const file = join(fleet.storage, "web1.xml");
    writeFileSync(
      file,
      (await first.libvirtd.run("virsh", "-c", "lxc:///system", "dumpxml", "--inactive", "web1")).stdout,
    );
    const other = fleet.hosts.find((host) => host !== first);
    await expect(other?.libvirtd.run("virsh", "-c", "lxc:///system", "create", file)).rejects.toThrow("berth: web1 ");
  });

  it("runs on one host, and fails over when that host loses power", async () => {
    const first = await owner();
    const before = runs().length;
    await first.powerCut();
    await expectFailover(before);
    expect((await owner()).name).not.toBe(first.name);
    await first.boot();
  });

  it("is stopped by the dead-man when its host's agent hangs, before it starts on another host", async () => {
    const first = await owner();
    const before = runs().length;
    first.daemon("agent").signal("SIGSTOP");
    await expectFailover(before);
    first.daemon("agent").signal("SIGCONT");
    expect((await owner()).name).not.toBe(first.name);
    expect(first.deadManLog()).toContain("DEADLINE_PASSED");
  });
});

describe("a container whose start is queued", () => {
  afterAll(() => fleet?.stop());

  it("does not execute on a host that has lost its lease meanwhile", async () => {
    const names = Array.from({ length: laneSlots.starts + 1 }, (_, index) => `job${index}`);
    fleet = await Fleet.start({ guests: [], later: names, containers: true, berth: false });
    const [slow, ...others] = fleet.hosts as [FleetHost, ...FleetHost[]];
    const released = join(fleet.storage, "released");
    // The first starts occupy every slot until they are released, and then fail.
    const hook = `#!/bin/sh
if [ "$2" != prepare ] || [ -e ${released} ]; then exit 0; fi
until [ -e ${released} ]; do sleep 0.05; done
exit 1
`;
    mkdirSync(slow.disk("/etc/libvirt/hooks/lxc.d"), { recursive: true });
    writeFileSync(slow.disk("/etc/libvirt/hooks/lxc.d/slow"), hook, { mode: 0o755 });
    writeFileSync(join(fleet.storage, "program"), program);
    for (const host of fleet.hosts) host.writePolicy(policy(fleet.storage, names, slow.name));
    await fleet.startBerth();
    const starts = async () => (await slow.snapshot()).acts.filter(({ what }) => what.kind === "start-paused");
    await expect.poll(starts, waitOptions).toHaveLength(names.length);

    await fleet.partition(
      [slow.name],
      others.map(({ name }) => name),
    );
    for (const host of others) host.writePolicy(policy(fleet.storage, names));
    fleet.reload();
    await expect.poll(runs, waitOptions).toHaveLength(names.length);
    writeFileSync(released, "");
    await expect.poll(starts, waitOptions).toEqual([]);

    expect(runs()).toHaveLength(names.length);
    expect((await slow.libvirtd.run("virsh", "-q", "-c", "lxc:///system", "list", "--name")).stdout.trim()).toBe("");
    await expect.poll(() => slow.daemon("agent").log(), waitOptions).toContain("failed: this host has no lease");
  });
});

describe("a container whose start outlasts the lease", () => {
  it.each([
    ["before its helper exists, while the agent hangs", "hook", "agent"],
    ["in its helper, while the agent hangs", "helper", "agent"],
    ["before its helper exists, while the dead-man hangs", "hook", "dead-man"],
  ] as const)("never executes there if the start stalls %s", async (_title, place, daemon) => {
    await using started = await Fleet.start({ guests: [], later: ["web1"], containers: true, berth: false });
    fleet = started;
    const [slow, ...others] = fleet.hosts as [FleetHost, ...FleetHost[]];
    const [stalled, ended] = [join(fleet.storage, "stalled"), join(fleet.storage, "ended")];
    const stall = `[ -e ${ended} ] || { touch ${stalled}; while [ -e ${stalled} ]; do sleep 0.05; done; }`;
    // If the start succeeds, this hook withholds the result until the container has logged its run.
    const hook = `#!/bin/sh
case $2 in
  start) ${place === "hook" ? stall : ":"} ;;
  started) timeout 5 sh -c 'until [ $(cut -c-36 ${fleet.storage}/runs | sort -u | wc -l) -gt 1 ]; do :; done'; touch ${ended} ;;
  release) touch ${ended} ;;
esac
`;
    mkdirSync(slow.disk("/etc/libvirt/hooks/lxc.d"), { recursive: true });
    writeFileSync(slow.disk("/etc/libvirt/hooks/lxc.d/slow"), hook, { mode: 0o755 });
    if (place === "helper") {
      const [helper, wrapper] = ["/usr/lib/libvirt/libvirt_lxc", join(fleet.storage, "wrapper")];
      writeFileSync(wrapper, `#!/bin/sh\n${stall}\nexec ${fleet.storage}/libvirt_lxc "$@"\n`, { mode: 0o755 });
      await slow.libvirtd.run("sh", "-ec", `cp ${helper} ${fleet.storage}; mount --bind ${wrapper} ${helper}`);
    }
    writeFileSync(join(fleet.storage, "program"), program);
    for (const host of fleet.hosts) host.writePolicy(policy(fleet.storage, ["web1"], slow.name));
    await fleet.startBerth();
    await expect.poll(() => existsSync(stalled), waitOptions).toBe(true);

    slow.daemon(daemon).signal("SIGSTOP");
    await fleet.partition(
      [slow.name],
      others.map(({ name }) => name),
    );
    for (const host of others) host.writePolicy(policy(fleet.storage));
    await expect.poll(runs, waitOptions).toHaveLength(1);
    rmSync(stalled);
    await expect.poll(() => existsSync(ended), waitOptions).toBe(true);
    expect(runs()).toHaveLength(1);
    expect(slow.deadManLog()).not.toContain("WATCHDOG_STOPPED");

    slow.daemon(daemon).signal("SIGCONT");
    await fleet.heal();
    for (const host of others) host.writePolicy(policy(fleet.storage, ["web1"], slow.name));
    await expect.poll(() => stateOn(slow), waitOptions).toBe("running");
    await expectFailover(1);
  });
});
