/**
 * Two Xen hosts and a witness, installed as docs/installation.md describes, with the package, the hardened systemd
 * units and the libvirt hook. The guest's own ticks, timed on the test machine, show where it executes. Run with `npm
 * run xen`.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { fleetPolicy } from "../../../../packages/agent/test/policy/fleet-policy.ts";
import { launcher } from "../../../support/launcher.ts";
import type { Machine } from "../machine.ts";
import { describeXen } from "./suite.ts";
import { xenGuestXml } from "./xen-host.ts";
import { bridgeAddress, hostMemory, XenLab } from "./xen-lab.ts";

const waitOptions = { timeout: 600_000, interval: 2_000 };
const virsh = "virsh -c xen:///system";
/** The guest needs more memory than dom0 has, so it is placed only if free memory is queried from Xen. */
const spec = xenGuestXml("web1").replace(">32<", `>${hostMemory.dom0Mib + 64}<`);
const policy = fleetPolicy([{ name: "web1", type: "xen", state: "running", resources: { env_spec: spec } }]);

let lab: XenLab;
let hosts: readonly [Machine, Machine];

const witnessConfig = () => ["--config", join(lab.directory, "witness.yaml")] as const;
const ticksOf = (host: Machine) => host.ticks.get("web1") ?? [];
const flagsOn = async (host: Machine) => /^web1 .* ([-a-z]{6}) /m.exec(await host.must("xl list"))?.[1] ?? "gone";

async function installed(name: string): Promise<Machine> {
  const host = await lab.host(name, ["web1"]);
  await host.must(`set -e
    dpkg --force-unsafe-io -i /var/tmp/berth.deb
    cat > /etc/berth/policy/promises.cf <<'END'\n${policy}\nEND
    # systemd would else end an agent that a test has stopped, and the next one be back before its lease is over.
    mkdir /etc/systemd/system/berth-agent.service.d
    printf '[Service]\\nWatchdogSec=0\\n' > /etc/systemd/system/berth-agent.service.d/stays.conf
    systemctl daemon-reload
    systemd-run -q sh -c 'xenstore-watch /local/domain | grep --line-buffered data/tick > /dev/virtio-ports/ticks.web1'`);
  return host;
}

async function startWitness(token: string): Promise<void> {
  const [, config] = witnessConfig();
  writeFileSync(config, JSON.stringify({ state_dir: join(lab.directory, "w"), run_dir: join(lab.directory, "w-run") }));
  const own = ["--host", "w", "--listen", `/ip4/${bridgeAddress}/tcp/7946`, "--config", config];
  // Retry, because the witness runs on a real clock and a busy emulated host may respond too late.
  await vi.waitFor(() => lab.run(launcher, "fleet", "join", token, "--witness", ...own), waitOptions);
  lab.spawn(launcher, "agent", "--config", config).stdout.resume();
}

/** Waits for a tick from one of these hosts, and returns that host and the other one. */
function executing(among: readonly Machine[] = hosts): Promise<readonly [owner: Machine, other: Machine]> {
  const since = performance.now();
  return vi.waitFor(() => {
    const owner = among.find((host) => (ticksOf(host).at(-1) ?? 0) > since);
    if (owner === undefined) throw new Error(`web1 does not execute on ${among.map(({ name }) => name).join(" or ")}`);
    return [owner, owner === hosts[0] ? hosts[1] : hosts[0]] as const;
  }, waitOptions);
}

/** Checks that the guest's first tick on the other host follows its last on the owner. Returns the former owner. */
async function expectFailover(fault: (owner: Machine) => Promise<unknown>): Promise<Machine> {
  const [owner, other] = await executing();
  const atMs = performance.now();
  await fault(owner);
  await executing([other]);
  const firstMs = ticksOf(other).find((ms) => ms > atMs) ?? 0;
  await executing([other]);
  const lastMs = ticksOf(owner).at(-1) ?? 0;
  const after = (ms: number) => `${((ms - atMs) / 1000).toFixed(0)} s`;
  console.log(`last seen on ${owner.name} after ${after(lastMs)}, first on ${other.name} after ${after(firstMs)}`);
  expect(lastMs).toBeLessThan(firstMs);
  return owner;
}

async function printJournals(): Promise<void> {
  for (const host of hosts) console.log((await host.run("xl list; journalctl -n 50 --no-pager -u 'berth-*'")).out);
}

describeXen("a fleet of Xen hosts", () => {
  beforeAll(async () => {
    lab = await XenLab.open({ withPackage: true });
    hosts = await Promise.all([installed("h1"), installed("h2")]);
    const initCommand = "berth fleet init --profile wan --tokens 2 --listen /ip4/10.79.0.1/tcp/7946 2> /dev/null";
    const [first = "", second = ""] = (await hosts[0].must(initCommand)).trim().split("\n");
    const joinCommand = `berth fleet join ${second} --listen /ip4/10.79.0.2/tcp/7946`;
    await vi.waitFor(() => hosts[1].must(joinCommand), waitOptions);
    await startWitness(first);
  }, 1_800_000);
  afterAll(() => lab?.close());
  beforeEach(({ onTestFailed }) => onTestFailed(printJournals, 60_000));

  it("runs its guest on one host, and the libvirt hook refuses a manual start on the other", async () => {
    const [owner, other] = await executing();
    const status = () => spawnSync(launcher, ["status", "-o", "json", ...witnessConfig()], { encoding: "utf8" }).stdout;
    await vi.waitFor(() => expect(status()).toContain('"voters_total": 3'), waitOptions);
    const xml = await owner.must(`${virsh} dumpxml --inactive web1`);
    const manualStart = await other.run(`${virsh} create /dev/stdin <<'END'\n${xml}\nEND`);
    expect(manualStart).toMatchObject({ status: 1, out: expect.stringContaining("berth: web1 ") });
    expect(ticksOf(other)).toEqual([]);
  });

  it("pauses the guest by the dead-man when its host's agent and libvirtd hang, before the other host starts it", async () => {
    const signal = (host: Machine, name: string) => host.must(`systemctl kill -s ${name} berth-agent libvirtd`);
    const hung = await expectFailover((owner) => signal(owner, "STOP"));
    const deadManLog = await hung.must("journalctl -q --no-pager -u berth-dead-man");
    expect(deadManLog).toContain("DISK_LET_GO web1");
    expect(await flagsOn(hung)).toContain("p");
    const ticks = ticksOf(hung).length;
    await signal(hung, "CONT");
    await vi.waitFor(async () => expect(await hung.must(`${virsh} domstate web1`)).toContain("shut off"), waitOptions);
    expect(await flagsOn(hung)).toBe("gone");
    expect(ticksOf(hung)).toHaveLength(ticks);
  });

  it("fails over the guest of a host that has lost power", async () => {
    await expectFailover((owner) => owner.powerOff());
  });
});
