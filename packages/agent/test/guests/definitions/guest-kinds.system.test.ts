/** Tests common kinds of guests on a real libvirt with QEMU: each must start, and then need no further change. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type PrivateLibvirtd, startLibvirtd, startLimitingLibvirtd } from "../../../../../test/support/libvirtd.ts";
import { tinyGuestXml } from "../../../../../test/support/tiny-guest.ts";
import type { BerthHost } from "../../../src/converge/converge.ts";
import { fleetPolicy } from "../../policy/fleet-policy.ts";
import { type DefinitionFixture, openFixture } from "./definition-fixture.ts";

const hasCgroups = existsSync("/sys/fs/cgroup/freezer");
let fixture: DefinitionFixture;
let libvirtd: PrivateLibvirtd;
let berth: BerthHost;
let directory: string;

beforeAll(async () => {
  fixture = await openFixture(hasCgroups ? startLimitingLibvirtd : startLibvirtd);
  ({ libvirtd, berth, directory } = fixture);
});
afterAll(() => fixture?.close());

async function pass(state: string, guests: Readonly<Record<string, string>>) {
  const lines = Object.entries(guests).map(([name, xml]) => {
    const file = join(directory, `${name}.xml`);
    writeFileSync(file, xml);
    return { name, type: "kvm", state, ...(state === "delete" ? {} : { resources: { env_spec: file } }) };
  });
  const policy = join(directory, "policy.cf");
  writeFileSync(policy, fleetPolicy(lines));
  return (await berth.converge({ files: [policy], ignoreLocks: true })).promises;
}

const unchanged = { outcome: "kept", steps: [], pending: [] };

test("starts a UEFI guest with a TPM, and keeps its variables and TPM state when the guest is deleted", async () => {
  const secure = `<domain type='qemu'><name>secure</name><memory unit='MiB'>64</memory>
    <os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type></os><features><acpi/></features>
    <devices><tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm></devices></domain>`;
  expect(await pass("create", { secure })).toMatchObject([{ outcome: "repaired", pending: [] }]);
  expect(await pass("create", { secure })).toMatchObject([unchanged]);
  const { stdout: kept } = await libvirtd.run(
    "sh",
    "-c",
    "ls -d /var/lib/libvirt/qemu/nvram/* /var/lib/libvirt/swtpm/*",
  );
  const [deleted] = await pass("delete", { secure });
  expect(deleted?.outcome).toBe("repaired");
  const { stdout: left } = await libvirtd.run(
    "sh",
    "-c",
    "ls -d /var/lib/libvirt/qemu/nvram/* /var/lib/libvirt/swtpm/*",
  );
  expect(kept.trim().split("\n")).toHaveLength(2);
  expect(left).toBe(kept);
});

test("converges a guest with NUMA cells, whose memory libvirt reports differently from the definition", async () => {
  const cells = [0, 1].map((id) => `<cell id='${id}' cpus='${id}' memory='32' unit='MiB'/>`).join("");
  const numa = tinyGuestXml({ name: "numa", vcpus: 2, memoryMib: 100, extra: `<cpu><numa>${cells}</numa></cpu>` });
  expect(await pass("create", { numa })).toMatchObject([{ outcome: "repaired", pending: [] }]);
  expect(await pass("create", { numa })).toMatchObject([unchanged]);
});

test("fails only the guest that needs a missing PCI device, with libvirt's message", async () => {
  const deviceXml =
    "<hostdev mode='subsystem' type='pci' managed='yes'><source><address domain='0' bus='0xfe' slot='0x1f' function='7'/></source></hostdev>";
  const lacking = tinyGuestXml({ name: "lacking", devices: deviceXml });
  const [first, second] = await pass("create", { lacking, other: tinyGuestXml({ name: "other" }) });
  expect(first).toMatchObject({ outcome: "failed", reason: expect.stringMatching(/0000:fe:1f\.7|PCI|VFIO/i) });
  expect(second?.outcome).toBe("repaired");
});

test("fails only the guests with disks in an inactive storage pool, with libvirt's message", async () => {
  await libvirtd.virsh("pool-define-as", "vault", "dir", "--target", "/var/lib/libvirt/vault");
  const disk = "<disk type='volume'><source pool='vault' volume='a.img'/><target dev='vda' bus='virtio'/></disk>";
  const [first, second] = await pass("create", {
    stored: tinyGuestXml({ name: "stored", devices: disk }),
    beside: tinyGuestXml({ name: "beside" }),
  });
  expect(first).toMatchObject({ outcome: "failed", reason: expect.stringMatching(/vault/) });
  expect(second?.outcome).toBe("repaired");
});

test("does not delay other guests while one guest's process hangs", async () => {
  const [hung, other] = ["hung", "busy"].map((name) => tinyGuestXml({ name, extra: "<title>a</title>" }));
  await pass("create", { hung: hung ?? "", busy: other ?? "" });
  await libvirtd.run("sh", "-c", "kill -STOP $(cat /run/libvirt/qemu/hung.pid)");
  const next = await pass("create", { hung: hung ?? "", busy: other?.replace("<title>a", "<title>b") ?? "" });
  expect(next).toMatchObject([unchanged, { outcome: "repaired", pending: [] }]);
  expect(await libvirtd.virsh("desc", "busy", "--title")).toBe("b");
  await libvirtd.run("sh", "-c", "kill -CONT $(cat /run/libvirt/qemu/hung.pid)");
});

test("changes CPU and memory limits of a running guest if the host has cgroups", async () => {
  const tuned = (shares: number, quota: number, mib: number) =>
    `<memtune><hard_limit unit='MiB'>${mib}</hard_limit></memtune><cputune><shares>${shares}</shares><quota>${quota}</quota></cputune>`;
  const guest = (extra: string) => ({ tuned: tinyGuestXml({ name: "tuned", extra }) });
  await pass("create", guest(""));
  for (const [shares, quota, mib] of [
    [700, 30_000, 768],
    [500, -1, 512],
  ] as const) {
    const [changed] = await pass("create", guest(tuned(shares, quota, mib)));
    expect(changed?.outcome).toBe("repaired");
    expect(changed?.pending.map(({ why }) => why)).toEqual(
      hasCgroups ? [] : expect.arrayContaining([expect.any(String)]),
    );
    if (!hasCgroups) continue;
    const limits = `${await libvirtd.virsh("schedinfo", "tuned")}\n${await libvirtd.virsh("memtune", "tuned")}`;
    expect(limits).toMatch(new RegExp(`cpu_shares *: ${shares}\\b`));
    expect(limits).toMatch(new RegExp(`vcpu_quota *: ${quota}\\b`));
    expect(limits).toMatch(new RegExp(`hard_limit *: ${mib * 1024}\\b`));
  }
});

test("frees a PCI slot that the policy specifies and libvirt had assigned to another device", async () => {
  const deviceXml = (address = "") =>
    `<rng model='virtio'><backend model='random'>/dev/urandom</backend>${address}</rng>`;
  const full = (device: string) =>
    `<domain type='qemu'><name>full</name><memory unit='MiB'>64</memory><os><type arch='x86_64' machine='pc'>hvm</type></os><devices>${device}</devices></domain>`;
  const file = join(directory, "full.xml");
  writeFileSync(file, full(""));
  await libvirtd.virsh("define", file);
  await pass("down", { full: full("") });
  await libvirtd.virsh("desc", "full", "--title", "--config", "mine");
  const balloon = /<memballoon.*?slot='(0x..)'/s.exec(await libvirtd.virsh("dumpxml", "full"))?.[1];
  const wanted = { full: full(deviceXml(`<address type='pci' slot='${balloon}'/>`)) };
  expect(await pass("down", wanted)).toMatchObject([{ outcome: "repaired" }]);
  const next = await libvirtd.virsh("dumpxml", "full");
  expect(/<rng.*?slot='(0x..)'/s.exec(next)?.[1]).toBe(balloon);
  expect(/<memballoon.*?slot='(0x..)'/s.exec(next)?.[1]).not.toBe(balloon);
  expect(next).toContain("<title>mine</title>");
  expect(await pass("down", wanted)).toMatchObject([unchanged]);
});
