import { openVsphere } from "@berth/drivers/esx/vsphere-hypervisor";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { expectQuiet } from "./state-matrix.ts";
import { machine, VsphereFixture } from "./vsphere-fixture.ts";

const sized = { env_cpus: "2", env_memory: "65536", env_disk: "10" };

describe("an ESX host", () => {
  let fixture: VsphereFixture;
  beforeAll(async () => {
    fixture = await VsphereFixture.start("host", "LocalDS_0");
  });
  afterAll(() => fixture?.stop());

  test("creates a guest and its disk from sizes, and recreates the guest from the disk that its deletion left", async () => {
    const line = { name: "sized", state: "create", resources: sized, interface: { env_network: "VM Network" } };
    expect((await fixture.converge(line)).counts).toMatchObject({ repaired: 1 });
    expectQuiet(await fixture.converge(line));
    const xml = await fixture.xmlOf("sized");
    expect(xml).toContain("<source file='[LocalDS_0] sized/sized.vmdk'/>");
    expect(xml).toContain("<source bridge='VM Network'/>");
    expect((await fixture.converge({ ...line, state: "delete" })).counts).toMatchObject({ repaired: 1 });
    expect(await fixture.xmlOf("sized")).toBe("");
    const again = await fixture.converge(line);
    expect(again.promises[0]?.steps.map(({ step }) => step.kind)).toEqual(["define-domain", "start-domain"]);
  });

  test("adds and removes disks, drives and NICs with the policy's XML, and keeps a detached disk's file", async () => {
    const path = "[LocalDS_0] data/data.vmdk";
    const step = { kind: "create-volume", domain: "parts", path, capacityBytes: 1024 ** 2 } as const;
    await fixture.hypervisor.perform({ ...step, reason: "test", tag: "live" });
    const drive = "<disk type='file' device='cdrom'><target dev='hda' bus='ide'/></disk>";
    const disk = `<disk type='file' device='disk'><source file='${path}'/><target dev='sdb' bus='scsi'/></disk>`;
    const nic = "<interface type='bridge'><source bridge='VM Network'/><model type='e1000'/></interface>";
    const converge = (devices: string) =>
      fixture.converge({ name: "parts", state: "down", resources: { env_spec: machine("parts", 1, devices) } });
    await fixture.converge({ name: "parts", state: "create", resources: { env_spec: machine("parts", 1, drive) } });
    await converge(drive);
    expect((await converge(drive + disk + nic)).counts).toMatchObject({ repaired: 1 });
    const full = await fixture.xmlOf("parts");
    for (const part of ["dev='hda'", path, "dev='sdb'", "model='lsilogic'", "type='e1000'"])
      expect(full).toContain(part);
    expectQuiet(await converge(drive + disk + nic));
    expect((await converge(nic)).counts).toMatchObject({ repaired: 1 });
    expect(await fixture.xmlOf("parts")).not.toMatch(/<disk/);
    expect([...(await fixture.hypervisor.existingVolumes([path]))]).toEqual([path]);
    expectQuiet(await converge(nic));
  });

  test("a change that needs the guest off stays pending with vSphere's reason, and is applied once it is off", async () => {
    const line = (vcpus: number, state = "create") => {
      return { name: "waits", state, resources: { env_spec: machine("waits", vcpus, "") } };
    };
    await fixture.converge(line(1));
    for (const _ of [1, 2]) {
      const { promises } = await fixture.converge(line(2));
      expect(promises[0]).toMatchObject({ outcome: "kept", steps: [], pending: [{ tag: "next boot" }] });
      expect(promises[0]?.pending[0]?.why).toContain("CpuHotPlugNotSupported");
    }
    await fixture.converge(line(2, "down"));
    expectQuiet(await fixture.converge(line(2, "down")));
    expect(await fixture.xmlOf("waits")).toContain("<vcpu>2</vcpu>");
  });

  test("leaves a guest alone if its class is undefined, because every host sees the same guest", async () => {
    const line = { name: "elsewhere", state: "create", resources: { env_spec: machine("elsewhere", 1, "") } };
    await fixture.converge(line);
    expectQuiet(await fixture.converge({ ...line, host: "no_such_class" }));
    const { domains } = await fixture.hypervisor.observe();
    expect(domains.find(({ name }) => name === "elsewhere")?.state).toBe("running");
  });
});

describe("a switch of an ESX host", () => {
  let fixture: VsphereFixture;
  beforeAll(async () => {
    fixture = await VsphereFixture.start("host", "LocalDS_0");
  });
  afterAll(() => fixture?.stop());

  test("represents a network with port groups, and is active as long as it exists", async () => {
    const line = (state: string, groups: string) => {
      return { name: "lab-net", state, resources: { env_spec: `<network><name>lab-net</name>${groups}</network>` } };
    };
    const one = "<portgroup name='lab one'/>";
    const two = `${one}<portgroup name='lab two'><vlan><tag id='7'/></vlan></portgroup>`;
    const xml = async () => (await fixture.hypervisor.networkXml(["lab-net"], "inactive")).texts.get("lab-net");
    expect((await fixture.converge(line("create", one))).counts).toMatchObject({ repaired: 1 });
    expectQuiet(await fixture.converge(line("create", one)));
    expect((await fixture.converge(line("create", two))).counts).toMatchObject({ repaired: 1 });
    expect(await xml()).toContain("<tag id='7'/>");
    expectQuiet(await fixture.converge(line("create", two)));
    const { promises } = await fixture.converge(line("down", two));
    expect(promises[0]).toMatchObject({ outcome: "kept", pending: [{ what: "inactive wanted, active now" }] });
    expect((await fixture.converge(line("delete", two))).counts).toMatchObject({ repaired: 1 });
    expect(await xml()).toBeUndefined();
    expectQuiet(await fixture.converge(line("delete", two)));
  });
});

describe("a vCenter", () => {
  let fixture: VsphereFixture;
  beforeAll(async () => {
    fixture = await VsphereFixture.start("vcenter", "LocalDS_0", "DC0/DC0_C0");
  });
  afterAll(() => fixture?.stop());

  test("creates guests in the cluster that the URI names, including on a distributed switch", async () => {
    const line = { name: "shared", state: "create", resources: sized, interface: { env_network: "DC0_DVPG0" } };
    expect((await fixture.converge(line)).counts).toMatchObject({ repaired: 1 });
    expectQuiet(await fixture.converge(line));
    expect(await fixture.xmlOf("shared")).toContain("<source bridge='DC0_DVPG0'/>");
  });

  test("rejects virtual switches, and guests whose cluster the URI does not name", async () => {
    const spec = "<network><name>lab-net</name></network>";
    const { promises } = await fixture.converge({ name: "lab-net", state: "create", resources: { env_spec: spec } });
    expect(promises[0]).toMatchObject({ outcome: "failed", reason: expect.stringContaining("no virtual switches") });
    const open = await openVsphere(fixture.vsphere.uri);
    const step = {
      kind: "define-domain",
      domain: "lost",
      xml: machine("lost", 1, ""),
      reason: "test",
      tag: "live",
    } as const;
    await expect(open.perform(step)).rejects.toMatchObject({
      message: expect.stringContaining("DC0_C0"),
      remedy: expect.stringContaining("URI"),
    });
    await open.close();
  });
});
