/** h1 has this machine's Debian release, and h2 has Debian 13, as in an upgrade. The tests depend on their order. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { debian13Root } from "../../repo/setup/prerequisites.ts";
import { agentGuestFiles, agentGuestXml } from "../../support/linux-guest/agent-guest.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 600_000 });

const waitOptions = { timeout: 240_000, interval: 500 };
const machines = new MachineRoom((name) => (name === "h2" ? debian13Root() : "/"));
const on = (host: string, command: string) => machines.host(host).must(command);
const succeeds = (host: string, command: string) => vi.waitFor(() => on(host, command), waitOptions);
const runs = (host: string, guest: string) => succeeds(host, `virsh domstate ${guest} | grep running`);

/** libvirt 11 adds a watchdog and its choice of firmware to this definition, and libvirt 9.0 refuses both. */
const web1 = `<domain type='qemu'><name>web1</name><memory unit='MiB'>128</memory><features><acpi/></features>
  <os firmware='efi'><type machine='q35'>hvm</type><firmware><feature enabled='no' name='secure-boot'/></firmware></os><devices>
  <disk type='file'><driver type='qcow2'/><source file='/srv/guests/web1.qcow2'/><target dev='vda'/></disk></devices></domain>`;

beforeAll(async () => {
  await machines.open(["h1", "h2", "nas"]);
  const guests = join(machines.host("h1").share, "guests");
  cpSync(agentGuestFiles(), join(guests, "db1"), { recursive: true });
  writeFileSync(join(guests, "db1.xml"), agentGuestXml("db1", "/srv/guests/db1"));
  writeFileSync(join(guests, "web1.xml"), web1);
  // QEMU's user id may differ between Debian releases, so the files are accessible to all users.
  for (const host of ["h1", "h2"]) on(host, "echo 'dynamic_ownership = 0' >> /etc/libvirt/qemu.conf");
  for (const host of ["h1", "h2", "nas"]) on(host, "dpkg -i /share/*.deb && systemctl restart libvirtd");
  on(
    "h1",
    `set -e; cd /srv/guests; qemu-img create -f qcow2 web1.qcow2 8M; chmod -R a+rwX .
    for guest in web1 db1; do virsh define $guest.xml; virsh start $guest; done
    berth import --all --host any > /root/site.cf; berth fleet init --fleet shop --profile standard --tokens 2 > /share/tokens`,
  );
  on("h2", "BERTH_TOKEN=$(sed -n 1p /share/tokens) berth fleet join");
  on("nas", "BERTH_TOKEN=$(sed -n 2p /share/tokens) berth witness");
  await succeeds("h1", "[ $(berth fleet members | grep -cw yes) = 3 ]");
  on("h1", "berth policy push /root/site.cf --wait");
  await succeeds("h2", "[ $(berth get guests | grep -cE ' h1 +running +create +h1') = 2 ]");
}, 900_000);

afterAll(() => machines.close());

const secondsBehind = () => Date.now() / 1e3 - Number(/\d+/.exec(on("h1", "virsh domtime db1"))?.[0]);

it("advances the clock of a guest that is behind when it resumes", async () => {
  await succeeds("h1", `virsh domtime db1 --time ${Math.floor(Date.now() / 1e3) - 3600}`);
  expect(secondsBehind()).toBeGreaterThan(3000);
  // Shortly after its start, the agent treats a pause as its own and may resume the guest first.
  on("h1", "virsh suspend db1 && { virsh resume db1 || true; }");
  await expect.poll(secondsBehind, waitOptions).toBeLessThan(30);
});

it("suspends a guest while libvirt waits for its hung guest agent", async () => {
  const stop = { execute: "guest-exec", arguments: { path: "/bin/sh", arg: ["-c", "kill -STOP $PPID"] } };
  machines.host("h1").run(`timeout 20 virsh qemu-agent-command db1 --timeout 5 '${JSON.stringify(stop)}'`);
  await succeeds("h1", "! timeout 20 virsh domtime db1");
  // Each resume makes Berth call the guest agent, for which libvirt waits 5 s. If the suspends queued behind those
  // calls, they would take 50 s.
  on("h1", "timeout 40 sh -ec 'for _ in $(seq 10); do virsh suspend db1; virsh resume db1 || true; done'");
});

it("migrates a guest to Debian 13 and back", async () => {
  for (const [from, to] of [
    ["h1", "h2"],
    ["h2", "h1"],
    ["h1", "h2"],
  ] as const) {
    await succeeds(from, `berth drain --dry-run | grep -E 'web1.*live'`);
    on(from, `berth move web1 --to ${to}`);
    await runs(to, "web1");
  }
  expect(on("h2", "virsh dumpxml --inactive web1")).toContain("itco");
});

it("fails over from Debian 13, even if QEMU 10 cannot release the disk", async () => {
  await succeeds("h1", "grep -l itco /var/lib/berth/definitions/web1.definition");
  // QEMU reopens the file to release its lock, so revoking its access makes the release fail.
  on("h2", "chmod 600 /srv/guests/web1.qcow2; ip link set eth0 down");
  await succeeds("h2", "journalctl -u berth-dead-man | grep 'KILLED.*web1'");
  on("h1", "chmod 666 /srv/guests/web1.qcow2");
  await runs("h1", "web1");
});
