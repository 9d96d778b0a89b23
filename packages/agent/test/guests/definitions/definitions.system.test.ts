/** However libvirt normalizes a definition, the second convergence run must change nothing. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { markUnfinished, unmarkUnfinished } from "@berth/storage";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { diskStart } from "../../../../../test/support/drivers/disk-start.ts";
import type { PrivateLibvirtd } from "../../../../../test/support/libvirtd.ts";
import { tinyGuestType, tinyRomFile } from "../../../../../test/support/tiny-guest.ts";
import type { BerthHost } from "../../../src/converge/converge.ts";
import type { PassReport } from "../../../src/converge/pass-report.ts";
import { fleetPolicy, type GuestLine } from "../../policy/fleet-policy.ts";
import { deviceCorpus, networkCorpus, osCorpus, topCorpus } from "./definition-corpus.ts";
import { type DefinitionFixture, openFixture } from "./definition-fixture.ts";

let fixture: DefinitionFixture;
let libvirtd: PrivateLibvirtd;
let berth: BerthHost;
let directory: string;

beforeAll(async () => {
  tinyRomFile();
  fixture = await openFixture();
  ({ libvirtd, berth, directory } = fixture);
});
afterAll(() => fixture?.close());

async function converge(lines: readonly GuestLine[], dryRun = false): Promise<PassReport> {
  const file = join(directory, "policy.cf");
  writeFileSync(file, fleetPolicy(lines));
  return berth.converge({ files: [file], ignoreLocks: true, dryRun });
}

const spec = (name: string, xml: string): string => {
  const file = join(directory, `${name}.xml`);
  writeFileSync(file, xml);
  return file;
};
const line = (name: string, xml: string, state = "create", type = "kvm"): GuestLine => ({
  name,
  type,
  state,
  resources: { env_spec: spec(name, xml) },
});
const unconverged = (report: PassReport) =>
  report.promises.flatMap(({ name, outcome, reason, steps, pending }) => {
    const isConverged = outcome === "kept" && steps.length === 0 && pending.length === 0;
    return isConverged ? [] : [`${name}: ${outcome} ${reason} ${JSON.stringify([steps, pending])}`];
  });

describe("a definition with a single feature of libvirt's XML", () => {
  const os = "<os><type arch='x86_64' machine='q35'>hvm</type></os>";
  const guestOf = (index: number, top: string, devices: string, boots = os) =>
    `<domain type='qemu'><name>x${index}</name><memory unit='MiB'>64</memory>${boots}${top}<devices>${devices}</devices></domain>`;
  const guests = [
    ...topCorpus.map((top, index) => guestOf(index, top, "")),
    ...deviceCorpus.map((device, index) => guestOf(topCorpus.length + index, "", device)),
    ...osCorpus.map((boots, index) => guestOf(topCorpus.length + deviceCorpus.length + index, "", "", boots)),
  ];
  // Some corpus entries share a UUID or a bridge, so each group is undefined before the next is defined.
  const nameOf = (xml: string) => /<name>([^<]*)</.exec(xml)?.[1] ?? "";

  test("is adopted in one run and then needs no change: guests", async () => {
    const lines = guests.map((xml) => line(nameOf(xml), xml, "down"));
    await libvirtd.virsh(lines.map(({ name }) => `define ${join(directory, `${name}.xml`)}`).join("; "));
    const first = await converge(lines);
    expect(first.promises.filter(({ outcome }) => outcome === "failed").map(({ reason }) => reason)).toEqual([]);
    expect(unconverged(await converge(lines, true))).toEqual([]);
    await converge(lines.map(({ name, type }) => ({ name, type, state: "delete" })));
  });

  test("is adopted in one run and then needs no change: networks", async () => {
    const networks = networkCorpus.map((xml, index) => xml.replace(/<name>[^<]*</, `<name>n${index}<`));
    for (const xml of networks) {
      const promise = line(nameOf(xml), xml, "create", "kvm_net");
      const first = await converge([promise]);
      if (first.counts.failed === 0) expect(unconverged(await converge([promise], true)), xml).toEqual([]);
      await converge([{ name: promise.name, type: "kvm_net", state: "delete" }]);
    }
  });
});

const type = tinyGuestType();
const guest = (name: string, inside: string, devices = "") =>
  `<domain type='${type}'><name>${name}</name><memory unit='MiB'>64</memory><os><type arch='x86_64' machine='pc'>hvm</type>` +
  `<loader readonly='yes' type='rom'>${tinyRomFile()}</loader></os><features><acpi/></features>${inside}<devices>${devices}</devices></domain>`;
const disk = (dev: string, file: string) =>
  `<disk type='file'><driver name='qemu' type='qcow2'/><source file='${file}'/><target dev='${dev}' bus='virtio'/></disk>`;

describe("a running guest", () => {
  test("gets a new title, disk and CD-ROM medium live, and reports other changes as pending until its next boot", async () => {
    const files = ["a", "b", "1", "2"].map((name) => `/var/lib/libvirt/images/${name}.img`);
    const [one = "", two = "", first = "", second = ""] = files;
    await libvirtd.run("mkdir", "-p", "/var/lib/libvirt/images");
    for (const file of files) await libvirtd.run("qemu-img", "create", "-q", "-f", "qcow2", file, "1M");
    const drive = (medium: string) =>
      `<disk type='file' device='cdrom'><source file='${medium}'/><target dev='hdc' bus='ide'/><readonly/></disk>`;
    await converge([line("live", guest("live", "<title>a</title>", disk("vda", one) + drive(first)))]);
    const changed = guest("live", "<title>b</title>", disk("vda", one) + disk("vdb", two) + drive(second));
    const lines = [line("live", changed.replace("<acpi/>", "<acpi/><apic/>"))];
    const report = await converge(lines);
    expect(report.counts).toMatchObject({ repaired: 1 });
    const now = await libvirtd.virsh("dumpxml", "live");
    expect(now).toContain("<title>b</title>");
    expect(now).toContain(two);
    expect(now).toContain(second);
    const [next] = (await converge(lines, true)).promises;
    expect(next?.steps).toEqual([]);
    expect(next?.pending.map(({ what }) => what)).toEqual([expect.stringContaining("features/apic")]);
    await libvirtd.virsh("destroy", "live");
    await converge(lines);
    expect(unconverged(await converge(lines, true))).toEqual([]);
  });

  test("gets I/O threads, CPU pinning and link state changed live, and changed back", async () => {
    const nic = (link: string) =>
      `<interface type='user'><mac address='52:54:00:00:00:09'/><model type='virtio'/><link state='${link}'/></interface>`;
    const before = [line("tuned", guest("tuned", "<iothreads>1</iothreads>", nic("up")))];
    const tuning =
      "<iothreads>2</iothreads><cputune><emulatorpin cpuset='0'/><iothreadpin iothread='1' cpuset='0'/></cputune>";
    const after = [line("tuned2", guest("tuned", tuning, nic("down")))].map((it) => ({ ...it, name: "tuned" }));
    const now = () => libvirtd.virsh("dumpxml", "tuned");
    await converge(before);
    expect((await converge(after)).promises[0]?.pending).toEqual([]);
    for (const part of ["<iothreads>2<", "<emulatorpin cpuset='0'/>", "<iothreadpin iothread='1' cpuset='0'/>"]) {
      expect(await now()).toContain(part);
    }
    expect(await now()).toContain("<link state='down'/>");
    expect(unconverged(await converge(after, true))).toEqual([]);
    expect((await converge(before)).promises[0]?.pending).toEqual([]);
    expect(await now()).toContain("<iothreads>1<");
    expect(await now()).toContain("<link state='up'/>");
    expect(unconverged(await converge(before, true))).toEqual([]);
  });

  test("stays on a snapshot's overlay, and keeps a disk that the operator attached", async () => {
    const images = "/var/lib/libvirt/images";
    for (const name of ["base", "own"]) {
      await libvirtd.run("qemu-img", "create", "-q", "-f", "qcow2", `${images}/${name}.qcow2`, "1M");
    }
    const lines = [line("snap", guest("snap", "", disk("vda", `${images}/base.qcow2`)))];
    await converge(lines);
    await libvirtd.virsh("snapshot-create-as", "snap", "s1", "--disk-only");
    await libvirtd.virsh("attach-disk", "snap", `${images}/own.qcow2`, "vdb", "--subdriver", "qcow2", "--config");
    await converge(lines);
    expect(unconverged(await converge(lines, true))).toEqual([]);
    const next = await libvirtd.virsh("dumpxml", "--inactive", "snap");
    expect(next).toContain(`<source file='${images}/base.s1'`);
    expect(next).toContain(`<source file='${images}/own.qcow2'`);
    await libvirtd.virsh("destroy", "snap");
    expect((await converge(lines)).counts).toMatchObject({ repaired: 1 });
  });

  test("stays on the copy of its disk, with a drift warning until the policy names the copy", async () => {
    const [old, copy] = ["/var/lib/libvirt/images/slow.qcow2", "/var/lib/libvirt/images/fast.qcow2"];
    await libvirtd.run("qemu-img", "create", "-q", "-f", "qcow2", old, "1M");
    const on = (path: string) => [line("copied", guest("copied", "", disk("vda", path)))];
    await converge(on(old));
    await libvirtd.virsh("blockcopy", "copied", "vda", copy, "--wait", "--pivot", "--transient-job");
    const drifted = await converge(on(old));
    expect(unconverged(drifted)).toEqual([]);
    expect(drifted.promises[0]?.warnings).toEqual([expect.stringContaining(`drifted: vda is on ${copy}`)]);
    await libvirtd.virsh("destroy", "copied");
    await converge(on(old));
    expect(await libvirtd.virsh("domblklist", "copied")).toContain(copy);
    const updated = await converge(on(copy));
    expect([unconverged(updated), updated.promises[0]?.warnings]).toEqual([[], []]);
  });

  test("does not start from a disk that is marked as an unfinished copy", async () => {
    const shared = join(directory, "half.qcow2");
    await libvirtd.run("qemu-img", "create", "-q", "-f", "qcow2", shared, "1M");
    await markUnfinished(shared, "");
    const lines = [line("half", guest("half", "", disk("vda", shared)))];
    expect((await converge(lines)).promises).toMatchObject([
      { outcome: "failed", reason: expect.stringContaining("unfinished copy") },
    ]);
    expect(await libvirtd.virsh("domstate", "half")).toBe("shut off");
    await unmarkUnfinished(shared);
    expect((await converge(lines)).counts).toMatchObject({ repaired: 1 });
  });
});

test("keeps a device that an operator just added without a libvirt event when the policy changes", async () => {
  const titled = (title: string) => [line("own", guest("own", `<title>${title}</title>`), "down")];
  await libvirtd.virsh("define", spec("own", guest("own", "<title>a</title>")));
  await converge(titled("a"));
  expect(unconverged(await converge(titled("a")))).toEqual([]);
  const device = join(directory, "rng.xml");
  writeFileSync(device, "<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>");
  await libvirtd.virsh("attach-device", "own", device, "--config");
  await converge(titled("b"));
  const next = await libvirtd.virsh("dumpxml", "own");
  expect(next).toContain("<title>b</title>");
  expect(next).toContain("<rng ");
});

describe("a guest defined only by its sizes", () => {
  const sized = (resources: Readonly<Record<string, string>>): readonly GuestLine[] => [
    { name: "sized", type: "kvm", state: "create", resources },
  ];

  test("gets more CPUs, memory and disk space while running", async () => {
    await converge(sized({ env_cpus: "1", env_memory: "262144", env_disk: "8" }));
    const larger = sized({ env_cpus: "3", env_memory: "524288", env_disk: "16" });
    expect((await converge(larger)).promises[0]).toMatchObject({ outcome: "repaired", pending: [] });
    expect(unconverged(await converge(larger, true))).toEqual([]);
    const stats = await libvirtd.virsh("domstats", "sized", "--vcpu", "--balloon", "--block");
    expect(stats).toContain("vcpu.current=3");
    expect(stats).toContain("balloon.maximum=524288");
    expect(stats).toContain(`block.0.capacity=${16 * 1024 ** 2}`);
    await libvirtd.virsh("destroy", "sized");
    await converge(larger);
    expect(unconverged(await converge(larger, true))).toEqual([]);
  });

  test("gets the firmware that its image needs, and the seed image next to its disk", async () => {
    const images = "/var/lib/libvirt/images";
    writeFileSync(join(directory, "efi.raw"), diskStart(["efiSystem", "linux"]));
    const image = join(directory, "efi.qcow2");
    await libvirtd.run("qemu-img", "convert", "-c", "-O", "qcow2", join(directory, "efi.raw"), image);
    writeFileSync(libvirtd.outsidePath(`${images}/modern.seed.iso`), "seed");
    // This process cannot see the private host's files, but libvirt reports those in its pools.
    await libvirtd.virsh("pool-refresh", "images");
    // Start the guest suspended, so that the test does not depend on whether this machine's KVM can run the firmware.
    const resources = { env_baseline: image, env_memory: "262144" };
    const lines = [{ name: "modern", type: "kvm", state: "suspended", resources }];
    expect((await converge(lines)).promises[0]).toMatchObject({ outcome: "repaired" });
    const xml = await libvirtd.virsh("dumpxml", "modern");
    expect(xml).toMatch(/<os firmware='efi'>|<loader [^>]*type='pflash'/);
    expect(xml).toContain(`<source file='${images}/modern.seed.iso'`);
    expect(unconverged(await converge(lines, true))).toEqual([]);
  });
});

test("fails only the guest whose definition libvirt refuses, with libvirt's message, and leaves no temporary domain", async () => {
  const bad = guest("bad", "<cputune><vcpusched vcpus='0-1' scheduler='nonsense'/></cputune>");
  await converge([line("bad", guest("bad", ""), "create")]);
  const report = await converge([line("bad", bad), line("good", guest("good", ""))]);
  expect(report.promises.map(({ name, outcome }) => [name, outcome])).toEqual([
    ["bad", "failed"],
    ["good", "repaired"],
  ]);
  expect(report.promises[0]?.reason).toMatch(/scheduler/);
  expect(await libvirtd.virsh("list", "--all", "--name")).not.toContain("berth-reading");
});
