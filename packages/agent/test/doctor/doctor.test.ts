import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, onTestFinished, test } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { sharesInUnits } from "../../src/doctor/berth-checks.ts";
import { examine } from "../../src/doctor/examine.ts";
import type { CheckedHost } from "../../src/doctor/host-check.ts";
import { storageOf } from "../../src/doctor/protection.ts";
import { fleetPolicy } from "../policy/fleet-policy.ts";

type Change = Partial<Pick<CheckedHost, "hostname" | "isMember">> & {
  readonly listen?: string;
  readonly watchdog?: string;
};

/** Examines a fake host that has these files. `stateDir` is a path on the real file system. */
async function findings(files: Readonly<Record<string, string>>, change: Change = {}, stateDir = "/var/lib/berth") {
  const root = testDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const policyPath = join(root, "promises.cf");
  const found = await examine({
    config: { ...defaultConfig, embedded: true, stateDir, policyPath },
    agent: {
      ...defaultAgentConfig(join(root, "run")),
      listen: [change.listen ?? "/ip4/127.0.0.1/tcp/0"],
      watchdog: change.watchdog ?? "",
    },
    hostname: change.hostname ?? "h1",
    isMember: change.isMember ?? false,
    root,
  });
  const of = (part: string) => found.filter((one) => one.part === part).map(({ health, text }) => `${health}: ${text}`);
  expect(found.filter(({ health, remedy }) => health !== "ok" && remedy === undefined)).toEqual([]);
  return of;
}

const clocksource = "/sys/devices/system/clocksource/clocksource0/current_clocksource";

test("every check passes on a fully configured host", async () => {
  const of = await findings(
    {
      [clocksource]: "tsc\n",
      "/run/chrony/chronyd.pid": "7",
      "/dev/watchdog": "",
      "/sys/class/watchdog/watchdog0/timeout": "5\n",
      "/etc/libvirt/hooks/qemu.d/50-berth": "#!/bin/sh\n# berth\n",
      "/run/systemd/system/x": "",
      "/etc/systemd/system/multi-user.target.wants/berth-agent.service": "",
      "/etc/systemd/system/multi-user.target.wants/berth-dead-man.service": "",
      "/promises.cf": "bundle agent main\n{\n}\n",
    },
    { watchdog: "/dev/watchdog" },
  );
  const parts = [
    "name",
    "clock",
    "virtualization",
    "watchdog",
    "hypervisor",
    "policy",
    "state",
    "port",
    "hook",
    "units",
  ];
  expect(parts.filter((part) => !of(part).every((text) => text.startsWith("ok: ")))).toEqual([]);
});

test("problems that break a fleet member's guarantees are errors", async () => {
  const of = await findings(
    { [clocksource]: "refined-jiffies\n", "/run/systemd/system/x": "" },
    { isMember: true, hostname: "localhost.localdomain", watchdog: "/dev/watchdog1" },
  );
  expect(of("name")).toEqual([expect.stringMatching(/^error: .*"localhost.localdomain"/)]);
  expect(of("clock")).toEqual([expect.stringMatching(/^error: .*refined-jiffies/)]);
  expect(of("watchdog")).toEqual([expect.stringMatching(/^error: .*\/dev\/watchdog1 does not exist/)]);
  expect(of("hook")).toEqual([expect.stringMatching(/^error: libvirt's hook is not installed/)]);
  expect(of("units")).toEqual([expect.stringMatching(/^error: berth-agent.service and berth-dead-man.service/)]);
  expect(of("agent")).toEqual([expect.stringMatching(/^error: /)]);
});

test.each([
  ["", "/run/berth-watchdog/device.problem", /^warning: unguarded \(no softdog\).*confirm-dead/],
  ["", "/etc/hostname", /^warning: unguarded \(it has no watchdog device\)/],
  ["none", "/etc/hostname", /^warning: not guarded, because of `watchdog: none`.*run twice/],
  ["/dev/watchdog1", "/dev/watchdog1", /^ok: guarded by Software Watchdog, with a timeout of 3 s/],
])("a member with the watchdog setting '%s' and the file %s learns what guards it", async (watchdog, file, text) => {
  const files = {
    [file]: "no softdog\n",
    "/sys/class/watchdog/watchdog1/identity": "Software Watchdog\n",
    "/sys/class/watchdog/watchdog1/timeout": "3\n",
  };
  const of = await findings(files, { isMember: true, watchdog });
  expect(of("watchdog")).toEqual([expect.stringMatching(text)]);
});

test("a port that another program uses is an error", async () => {
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => new Promise((resolve) => other.close(() => resolve())));
  const { port } = other.address() as { port: number };
  const of = await findings({}, { listen: `/ip4/127.0.0.1/tcp/${port}` });
  expect(of("port")).toEqual([`error: /ip4/127.0.0.1/tcp/${port} cannot be used: another program is using it`]);
});

test("reports a policy error with its position", async () => {
  const of = await findings({ "/promises.cf": "bundle agent main\n{\nguest_environments:\n  web1\n}\n" });
  expect(of("policy").join()).toMatch(/^error: .*promises.cf:4: /);
});

test("lists each guest with its split-brain protection", async () => {
  const guest = { type: "kvm", state: "running" };
  const policy = fleetPolicy([
    { ...guest, name: "db1" },
    { ...guest, name: "dns1", extra: { meta: '{ "mode=gossip" }' } },
  ]);
  const of = await findings({ "/promises.cf": policy }, { isMember: true, watchdog: "/dev/watchdog" });
  expect(of("protection")).toEqual([
    "ok: db1: protected against split brain by a quorum lease, the dead-man and the watchdog device",
    "ok: dns1: mode=gossip, so it can run on both sides of a partition",
  ]);
});

test.each([
  ["nfs4 nas:/guests rw,local_lock=none", "ok", "is shared, and its locks keep"],
  ["nfs nas:/guests rw", "ok", "its locks may not keep"],
  ["wekafs x rw", "warning", "is unknown, so it is treated as shared"],
  ["nfs nas:/guests rw,nolock", "warning", "do not see QEMU's disk locks"],
  ["ext4 /dev/sdb rw", "warning", "/srv/berth-none/db1.img does not exist"],
])("a disk on %s is %s: %s", (mounted, health, text) => {
  const xml = "<domain><devices><disk type='file'><source file='/srv/berth-none/db1.img'/></disk></devices></domain>";
  const plain = guestPromise("db1");
  const guest = { ...plain, resources: { spec: { xml, position: plain.position } } };
  const host = fakeHost([`/ /srv rw - ${mounted}`]);
  expect(storageOf([guest], host)).toMatchObject([{ health, text: expect.stringContaining(text) }]);
});

test("names a missing program and its package, if the host needs it", async () => {
  const of = await findings({ "/proc/drbd": "", "/usr/sbin/drbdadm": "", "/usr/bin/curl": "" });
  expect(of("programs")).toContain("warning: missing: drbdmeta, drbdsetup (package drbd-utils)");
  expect(of("programs").join()).not.toMatch(/curl|xen/);
});

test("a host with cloud-init seeds needs one of the two programs that build them", async () => {
  const programs = async (files: Record<string, string>) => (await findings(files))("programs").join();
  const seed = { "/run/libvirt/berth/seeds/a.iso": "" };
  expect(await programs({})).not.toContain("xorriso");
  expect(await programs(seed)).toContain("missing: xorriso");
  expect(await programs({ ...seed, "/usr/bin/genisoimage": "" })).not.toContain("xorriso");
});

test("names a share in a drop-in, but no local path", () => {
  const root = testDirectory();
  const directory = join(root, "etc/systemd/system/berth-agent.service.d");
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "paths.conf"), "[Service]\nReadWritePaths=/opt/local -/srv/guests\n");
  expect(sharesInUnits(root, fakeHost(["/ /srv/guests rw - nfs4 nas:/guests rw"]))).toMatchObject([
    { health: "warning", text: expect.stringContaining("paths.conf names /srv/guests,") },
  ]);
});
