import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openLibvirtHypervisor } from "@berth/drivers/libvirt/libvirt-hypervisor";
import { hostClasses } from "@berth/host-policy/policy-load";
import { type BerthConfig, defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, test } from "vitest";
import { type PrivateLibvirtd, startLibvirtd, startTestDriverLibvirtd } from "../../../../test/support/libvirtd.ts";
import { startRecordingProxy } from "../../../../test/support/recording-proxy.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { tinyGuestXml } from "../../../../test/support/tiny-guest.ts";
import { BerthHost } from "../../src/converge/converge.ts";
import { fleetPolicy, type GuestLine } from "../policy/fleet-policy.ts";
import { expectQuiet } from "./state-matrix.ts";

let directory: string;
beforeEach(() => {
  directory = testDirectory();
});

const configWith = (uris: BerthConfig["uris"]): BerthConfig => ({ ...defaultConfig, uris, stateDir: directory });

function converge(host: BerthHost, lines: readonly GuestLine[]) {
  const file = join(directory, "policy.cf");
  writeFileSync(file, fleetPolicy(lines));
  return host.converge({ files: [file], ignoreLocks: true });
}

const guests = (count: number, type: "kvm" | "test"): GuestLine[] =>
  Array.from({ length: count }, (_, index) => {
    const name = `guest-${index}`;
    // Without /dev/kvm, guests of type kvm run under QEMU's emulation.
    const xml = tinyGuestXml(type === "test" ? { name, type } : { name });
    return { name, type, state: "create", resources: { env_spec: xml } };
  });

test("a run with a warm cache makes eight calls for any number of guests, and a cold run reads each guest's XML once", async () => {
  await using libvirtd = await startTestDriverLibvirtd();
  await using proxy = await startRecordingProxy(libvirtd.socketPath);
  const uri = `test+unix:///default?socket=${proxy.socketPath}`;
  await using host = new BerthHost({ config: configWith({ test: uri }) });
  for (const count of [5, 50]) {
    await converge(host, guests(count, "test"));
    await using fresh = new BerthHost({ config: configWith({ test: uri }) });
    proxy.clear();
    expectQuiet(await converge(fresh, guests(count, "test")));
    const dumpXml = 14;
    expect(proxy.procedures.filter((procedure) => procedure === dumpXml).length).toBe(count);
    proxy.clear();
    expectQuiet(await converge(fresh, guests(count, "test")));
    expect(proxy.procedures.length).toBe(8);
  }
});

test("a rejected XML request fails only that guest, with libvirt's reason", async () => {
  await using libvirtd = await startTestDriverLibvirtd();
  await using keeper = new BerthHost({ config: configWith({ test: libvirtd.testUri() }) });
  await converge(keeper, guests(3, "test"));
  const [dumpXml, unknownFlag] = [14, 0x40000000];
  await using proxy = await startRecordingProxy(libvirtd.socketPath, {
    alter: (frame, procedure) => {
      if (procedure === dumpXml && frame.includes("guest-1")) frame.writeUInt32BE(unknownFlag, frame.length - 4);
    },
  });
  await using host = new BerthHost({ config: configWith({ test: `test+unix:///default?socket=${proxy.socketPath}` }) });
  const report = await converge(host, guests(3, "test"));
  expect(report.promises.map(({ name, outcome }) => [name, outcome])).toEqual([
    ["guest-0", "kept"],
    ["guest-1", "failed"],
    ["guest-2", "kept"],
  ]);
  expect(report.promises[1]?.reason).toContain("unsupported flags (0x40000000)");
});

test("a run with a warm cache sees guests that another tool redefined or stopped", async () => {
  await using libvirtd = await startTestDriverLibvirtd();
  await using host = new BerthHost({ config: configWith({ test: libvirtd.testUri() }) });
  const lines = guests(3, "test");
  await converge(host, lines);
  expectQuiet(await converge(host, lines));
  const uuid = (await libvirtd.virsh("domuuid", "guest-0")).trim();
  const changed = join(directory, "changed.xml");
  writeFileSync(changed, tinyGuestXml({ name: "guest-0", type: "test", uuid, vcpus: 4 }));
  await libvirtd.virsh("define", changed);
  await libvirtd.virsh("destroy", "guest-1");
  const report = await converge(host, lines);
  expect(report.promises.map(({ name, steps }) => [name, steps.map(({ step }) => step.kind)])).toEqual([
    ["guest-0", ["define-domain"]],
    ["guest-1", ["start-domain"]],
    ["guest-2", []],
  ]);
  expectQuiet(await converge(host, lines));
});

test("an active network's connection count is reread each time, because no event reports it", async () => {
  await using libvirtd = await startLibvirtd();
  writeFileSync(join(directory, "lan.xml"), "<network><name>lan</name><bridge name='virbr7'/></network>");
  const devices = "<interface type='network'><source network='lan'/></interface>";
  writeFileSync(join(directory, "guest.xml"), tinyGuestXml({ name: "g", devices }));
  await libvirtd.virsh("net-create", join(directory, "lan.xml"));
  const hypervisor = await openLibvirtHypervisor(libvirtd.qemuUri());
  try {
    const xml = async () => {
      await hypervisor.observe();
      return (await hypervisor.networkXml(["lan"], "active")).texts.get("lan");
    };
    expect(await xml()).not.toContain("connections=");
    await libvirtd.virsh("create", join(directory, "guest.xml"));
    expect(await xml()).toContain("connections='1'");
    await libvirtd.virsh("destroy", "g");
    expect(await xml()).not.toContain("connections=");
  } finally {
    await hypervisor.close();
  }
});

test("guests that ignore the shutdown request are awaited concurrently", async () => {
  await using libvirtd = await startLibvirtd();
  const config = { ...configWith({ kvm: libvirtd.qemuUri() }), shutdownTimeoutMs: 1500 };
  await using host = new BerthHost({ config });
  const lines = guests(10, "kvm");
  await converge(host, lines);
  const log: string[] = [];
  const file = join(directory, "down.cf");
  writeFileSync(file, fleetPolicy(lines.map((line) => ({ ...line, state: "down" }))));
  const report = await host.converge({
    files: [file],
    onEvent: (event) => {
      if (event.kind === "step") log.push(event.report === undefined ? "begins" : "ends");
    },
  });
  expect(report.counts).toMatchObject({ repaired: 10, failed: 0 });
  expect(log.slice(0, 11)).toEqual([...Array.from({ length: 10 }, () => "begins"), "ends"]);
});

test("host classes include the libvirt version and the reachable local hypervisors, but no remote ones", async () => {
  await using libvirtd = await startLibvirtd();
  const uris = { kvm: libvirtd.qemuUri(), test: libvirtd.uri("test:///default"), xen: libvirtd.uri("xen:///system") };
  const classes = await hostClasses(configWith({ ...uris, esx: "esx://192.0.2.1/" }), ["from_flag"]);
  const version = (await libvirtd.virsh("version", "--daemon")).match(/daemon: (\S+)/)?.[1] ?? "";
  expect(classes).toContain(`libvirt_${version.replaceAll(".", "_")}`);
  expect(["kvm_host", "test_host", "xen_host", "esx_host"].map((name) => classes.has(name))).toEqual([
    true,
    true,
    false,
    false,
  ]);
  expect(classes).toContain("from_flag");
});

test("a run fails with the reason while libvirtd is down, and finds its guests running once it is back", async () => {
  await using libvirtd: PrivateLibvirtd = await startLibvirtd();
  await using host = new BerthHost({ config: configWith({ kvm: libvirtd.qemuUri() }) });
  const lines = guests(2, "kvm");
  await converge(host, lines);
  const idBefore = await libvirtd.virsh("domid", "guest-0");
  await libvirtd.stopDaemon("SIGKILL");
  const away = await converge(host, lines);
  expect(away.counts.failed).toBe(2);
  expect(away.promises[0]?.failure?.code).toMatch(/^HYPERVISOR_(UNREACHABLE|LOST)$/);
  expect((await converge(host, lines)).promises[0]?.failure?.code).toBe("HYPERVISOR_UNREACHABLE");
  await libvirtd.startDaemon();
  expectQuiet(await converge(host, lines));
  expect(await libvirtd.virsh("domid", "guest-0")).toBe(idBefore);
});
