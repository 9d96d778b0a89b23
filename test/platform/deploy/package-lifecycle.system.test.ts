/**
 * The lifecycle of the Debian package on a host with systemd, libvirt and running guests: installation, upgrade, failed
 * upgrade, rollback, downgrade, removal and purge. Each test continues from the state that the previous one left.
 */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { buildDebianPackage, otherRelease } from "../../support/debian-package.ts";
import { uuidOf } from "../../support/fleet/fleet-policy.ts";
import { tickingRom } from "../../support/fleet/ticking-guest.ts";
import { packageOf, releases } from "../../support/released-checkout.ts";
import { SystemdHost } from "../../support/systemd-host.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

const waitOptions = { timeout: 120_000, interval: 250 };
const directory = suiteDirectory();
let host: SystemdHost;

beforeAll(async () => {
  host = await SystemdHost.boot();
  const first = buildDebianPackage(directory);
  const at = (name: string) => join(host.share, `${name}.deb`);
  otherRelease(first, at("first"), { version: "0.6.0+1" });
  otherRelease(first, at("second"), { version: "0.6.0+2" });
  // Both releases fail only as an agent: `broken` already in the trial run, `faulty` when systemd starts it.
  const isAgent = `process.argv[2] === "agent"`;
  otherRelease(first, at("broken"), { version: "0.6.0+3", code: `if (${isAgent}) process.exit(1);` });
  const takesOver = `${isAgent} && process.env.NOTIFY_SOCKET`;
  otherRelease(first, at("faulty"), { version: "0.6.0+4", code: `if (${takesOver}) process.exit(1);` });
  copyFileSync(packageOf(releases.latest), at("released"));
  copyFileSync(packageOf(releases.outdated), at("outdated"));
  writeFileSync(join(host.share, "ticking.rom"), tickingRom("qemu"));
  writeFileSync(join(host.share, "promises.cf"), policy);
  writeFileSync(join(host.share, "stray.xml"), guestXml("stray"));
}, 600_000);

afterAll(async () => {
  await host?.[Symbol.asyncDispose]();
}, 60_000);

/** The guest writes to a file 50 times a second. It is emulated, because /dev/kvm may be accessible only to root. */
function guestXml(name: string): string {
  return [
    `<domain type='qemu'><name>${name}</name><uuid>${uuidOf(name)}</uuid>`,
    "<memory unit='MiB'>16</memory><vcpu>1</vcpu>",
    "<os><type arch='x86_64' machine='pc'>hvm</type><loader readonly='yes' type='rom'>/share/ticking.rom</loader></os>",
    "<devices><emulator>/usr/bin/qemu-system-x86_64</emulator>",
    "<controller type='usb' model='none'/><memballoon model='none'/>",
    `<serial type='file'><source path='/var/log/${name}'/><target port='0'/></serial></devices></domain>`,
  ].join("");
}

const policy = `body common control { bundlesequence => { "fleet" }; }
bundle agent fleet
{
guest_environments:
  "web1" environment_resources => web1, environment_type => "kvm", environment_host => "any", environment_state => "running";
}
body environment_resources web1 { env_spec => "${guestXml("web1")}"; }
`;

const guests = ["web1", "stray"];
const ticks = () => guests.map((name) => Number(host.run(`stat -c %s /var/log/${name}`).output));
const processes = () => guests.map((name) => host.must(`cat /run/libvirt/qemu/${name}.pid`));
const release = () => host.must("readlink /usr/lib/berth/current");
const pauses = () =>
  host.run("journalctl -u berth-dead-man --no-pager | grep -c 'DEADLINE_PASSED.* 1 protected'").output;

async function executing(): Promise<void> {
  const before = ticks();
  await expect.poll(() => ticks().every((count, index) => count > (before[index] ?? 0)), waitOptions).toBe(true);
}

/** Checks that `action` restarts or pauses no guest, and that the libvirt hook and `berth` work throughout. */
async function undisturbed(action: () => void): Promise<void> {
  const [before, paused] = [processes(), pauses()];
  const probe = host.start(`rm -f /run/enough /run/answers; while [ ! -e /run/enough ]; do
    /etc/libvirt/hooks/qemu.d/50-berth other prepare begin - < /dev/null && berth --version > /dev/null; echo $? >> /run/answers; sleep 0.2
  done`);
  const probeExited = new Promise((resolve) => probe.once("exit", resolve));
  try {
    action();
    await executing();
    await expect.poll(() => host.run("cat /run/answers").output, waitOptions).toMatch(/^0$/m);
  } finally {
    host.run("touch /run/enough");
    await probeExited;
  }
  expect(host.must("sort -u /run/answers")).toBe("0\n");
  expect([processes(), pauses()]).toEqual([before, paused]);
}

const leaseOfProfile = 10;
const leaseSeconds = (): number => JSON.parse(host.run("berth status -o json").output).items[0].lease.remaining_seconds;

async function withSlowStart(work: () => Promise<void>): Promise<void> {
  const dropIn = "/run/systemd/system/berth-agent.service.d";
  const slowly = `[Service]\\nExecStartPre=/bin/sleep ${leaseOfProfile + 2}\\n`;
  host.must(`mkdir -p ${dropIn}; printf '${slowly}' > ${dropIn}/slow.conf; systemctl daemon-reload`);
  try {
    await work();
  } finally {
    host.must(`rm -r ${dropIn}; systemctl daemon-reload`);
  }
}

describe("the Debian package on a host with systemd and running guests", () => {
  it("installs without disturbing a running guest", async () => {
    host.must("virsh define /share/stray.xml && virsh start stray");
    host.must("dpkg -i /share/first.deb");
    expect(host.must("systemctl is-enabled berth-agent berth-dead-man")).toBe("enabled\nenabled\n");
    host.must("cp /share/promises.cf /etc/berth/policy/promises.cf");
    host.must("berth fleet init --host h1 --profile standard --listen /ip4/127.0.0.1/tcp/7946");
    await expect.poll(() => host.run("virsh domstate web1").output, waitOptions).toContain("running");
    await executing();
  }, 300_000);

  it("lets the agent see the operator's files in /tmp and /var/tmp", () => {
    const root = "/proc/$(systemctl show --value -p MainPID berth-agent)/root";
    const script = `for file in /tmp/medium /var/tmp/medium; do echo $file > $file; cat ${root}$file; done`;
    expect(host.must(script)).toBe("/tmp/medium\n/var/tmp/medium\n");
  });

  it("upgrades while both guests keep running, and the hook and the CLI work throughout", async () => {
    const before = release();
    await undisturbed(() => host.must("dpkg -i /share/second.deb"));
    expect(release()).not.toBe(before);
    expect(host.must("readlink /usr/lib/berth/previous")).toBe(before);
  }, 300_000);

  it("pauses no guest during a restart or an upgrade, even if the agent takes longer than a lease to start", async () => {
    await withSlowStart(async () => {
      await undisturbed(() => host.must("systemctl restart berth-agent berth-dead-man"));
      await undisturbed(() => host.must("dpkg -i --force-downgrade /share/first.deb"));
    });
    await expect.poll(leaseSeconds, waitOptions).toBeLessThanOrEqual(leaseOfProfile);
  }, 400_000);

  it.each(["broken", "faulty"])(
    "keeps the current release if the new one is %s, and reports that",
    async (name) => {
      const before = release();
      await undisturbed(() => {
        const { status, output } = host.run(`dpkg -i /share/${name}.deb`);
        expect(output).toMatch(name === "broken" ? /failed to run .*: nothing was changed/ : /was rolled back/);
        expect(status).toBe(1);
      });
      expect(release()).toBe(before);
      expect(host.must("systemctl is-active berth-agent berth-dead-man")).toBe("active\nactive\n");
      host.must("dpkg -i /share/second.deb");
    },
    300_000,
  );

  it("rolls back to the previous release with one command, and downgrades to an older package", async () => {
    const second = release();
    await undisturbed(() => host.must("/usr/lib/berth/current/deploy/set-up.sh back"));
    expect(release()).not.toBe(second);
    host.must("/usr/lib/berth/current/deploy/set-up.sh back");
    expect(release()).toBe(second);
    await undisturbed(() => host.must("dpkg -i --force-downgrade /share/first.deb"));
    expect(release()).not.toBe(second);
  }, 300_000);

  it("returns to the previous release after a failed upgrade and on request", async () => {
    const [released, back] = [/^0\.5\.0\+/, "/usr/lib/berth/current/deploy/set-up.sh back"];
    await undisturbed(() => {
      host.must("dpkg -i --force-downgrade /share/released.deb");
      expect(host.run("dpkg -i /share/faulty.deb").output).toContain("was rolled back");
    });
    expect(release()).toMatch(released);
    expect(host.must("systemctl is-active berth-agent berth-dead-man")).toBe("active\nactive\n");

    await undisturbed(() => host.must("dpkg -i /share/second.deb"));
    await undisturbed(() => expect(host.must(back)).toContain("is now active"));
    expect(release()).toMatch(released);
    await expect.poll(() => host.run("berth get guests").output, waitOptions).toMatch(/web1 +h1 +running/);
    await undisturbed(() => host.must(back));
  }, 600_000);

  it("stays active if the package of release 0.4.0 is installed", async () => {
    const before = release();
    await undisturbed(() => {
      const { status, output } = host.run("dpkg -i --force-downgrade /share/outdated.deb");
      expect(output).toMatch(/release 0\.4\.0 cannot follow this one[\s\S]*nothing was changed/);
      expect(status).toBe(1);
    });
    expect(release()).toBe(before);
    host.must("dpkg -i /share/second.deb; ! ls /etc/berth/conf.d/00-*");
  }, 300_000);

  it("refuses removal while it owns guests; after the last host leaves its fleet, guests keep running without Berth", async () => {
    const refused = host.run("dpkg -r berth");
    expect(refused).toMatchObject({ status: 1, output: expect.stringMatching(/"web1"[\s\S]*berth fleet leave/) });
    const before = processes();
    host.must("berth fleet leave --operator test");
    expect(host.must("dpkg -r berth")).toMatch(/policy \(\/etc\/berth\) are kept[\s\S]*A purge/);
    await executing();
    expect(processes()).toEqual(before);
    expect(host.run("pgrep -f 'berth.js (agent|dead-man)'").output).toBe("");
    expect(host.must("ls /etc/berth/policy")).toBe("promises.cf\n");
  }, 300_000);

  it("on forced removal, stops every guest that another host may start", async () => {
    host.must("virsh destroy web1; dpkg -i /share/first.deb");
    host.must("berth fleet init --host h1 --listen /ip4/127.0.0.1/tcp/7946 --tokens 1 > /run/token");
    await expect.poll(() => host.run("virsh domstate web1").output, waitOptions).toContain("running");
    const witness = "--witness --host w --state-dir /var/lib/witness --listen /ip4/127.0.0.2/tcp/7946";
    host.must(`berth fleet join $(cat /run/token) ${witness}`);
    expect(host.must("/usr/lib/berth/current/deploy/set-up.sh uninstall --force")).toContain("powering off web1");
    expect(host.must("virsh list --name")).toBe("stray\n\n");
    expect(host.must("dpkg -P berth")).toContain("removing /var/lib/berth");
    expect(host.must("ls -d /etc/berth /var/lib/berth /run/berth /usr/lib/berth 2> /dev/null || true")).toBe("");
  }, 300_000);

  it("is not installed over release 0.4.0, but after 0.5.0", () => {
    host.must("dpkg -i /share/outdated.deb");
    const { status, output } = host.run("dpkg -i /share/first.deb");
    expect(output).toMatch(/this host has release 0\.4\.0.*nothing was changed\n +Install release 0\.5\.0/);
    expect(status).toBe(1);
    expect(host.must("dpkg -l berth")).toMatch(/^ii +berth +0\.4\.0/m);
    host.must("dpkg -i /share/released.deb && dpkg -i /share/first.deb");
    expect(release()).toMatch(/^0\.6\.0/);
  }, 300_000);
});
