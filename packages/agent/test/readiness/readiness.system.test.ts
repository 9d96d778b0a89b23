/** Paths and network devices are checked in the test's own process, not in the private libvirtd's host. */
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { EnvironmentPromise, GuestPromise } from "@berth/model";
import { afterAll, beforeAll, expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { type PrivateLibvirtd, startLibvirtd } from "../../../../test/support/libvirtd.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { promiseOf } from "../../src/core/tasks.ts";
import { readinessHost } from "./readiness-host.ts";

const secret = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
const directory = suiteDirectory();
let libvirtd: PrivateLibvirtd;

beforeAll(async () => {
  libvirtd = await startLibvirtd();
});
afterAll(() => libvirtd?.stop());

function guest(name: string, devices: string, machine = "pc"): GuestPromise {
  const xml = `<domain type='qemu'><os><type arch='x86_64' machine='${machine}'>hvm</type></os><devices>${devices}</devices></domain>`;
  return guestPromise(name, { resources: { spec: { xml } } as GuestPromise["resources"] });
}

const network = (name: string) => `<interface type='network'><source network='${name}'/></interface>`;

it("lists every missing requirement, and clears the obstacle once they are met", async () => {
  const { readiness, setPolicy } = readinessHost(libvirtd.qemuUri());
  const iso = join(directory, "tools.iso");
  const storage = `<disk type='file' device='cdrom'><source file='${iso}'/></disk><disk type='network'><source protocol='rbd' name='a/b'><auth username='u'><secret type='ceph' uuid='${secret}'/></auth></source></disk>`;
  const others = `${network("dmz")}<interface type='bridge'><source bridge='br-none'/></interface><disk type='volume'><source pool='tank' volume='a'/></disk>`;
  const lan = { ...guestPromise("lan"), kind: "network" } as unknown as EnvironmentPromise;
  setPolicy([lan, guest("db", storage), guest("odd", others, "pc-q35-99.0"), guest("web", network("lan"))]);
  const why = async (name: string) => {
    await promiseOf(readiness.refresh(name));
    return readiness.obstacleOn("h2", name)?.why;
  };
  await expect.poll(() => why("web"), { timeout: 60_000 }).toBeUndefined();
  await expect.poll(() => why("db")).toBe(`medium ${iso} is missing; libvirt has no secret ${secret}`);
  await expect.poll(() => why("odd")).toMatch(/pool tank.*network dmz.*device br-none.*pc-q35-99\.0/);

  writeFileSync(iso, "");
  const xml = `<secret><uuid>${secret}</uuid><usage type="ceph"><name>u</name></usage></secret>`;
  await libvirtd.run("sh", "-ec", `echo '${xml}' | virsh -c qemu:///system secret-define /dev/stdin`);
  await expect.poll(() => why("db")).toMatch(/may not enter.*has no value/);
  chmodSync(directory, 0o755);
  await libvirtd.run(
    "sh",
    "-ec",
    `echo a2V5 | head -c 4 | virsh -c qemu:///system secret-set-value ${secret} --file /dev/stdin`,
  );
  await expect.poll(() => why("db")).toBeUndefined();

  await libvirtd.stopDaemon();
  expect(await why("db")).toBeUndefined();
  readiness.stop();
});
