import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { newElement, type XmlElement } from "@berth/domain-xml";
import { openVsphere } from "@berth/drivers/esx/vsphere-hypervisor";
import { type ManagedObject, nameOf, reference, textAt } from "@berth/drivers/esx/vsphere-objects";
import { VsphereSession } from "@berth/drivers/esx/vsphere-session";
import { readTarget } from "@berth/drivers/esx/vsphere-target";
import { runTask } from "@berth/drivers/esx/vsphere-tasks";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import {
  editObjects,
  missingProperty,
  property,
  replaceProperty,
  withConnectionState,
} from "../../../../test/support/vsphere/relay.ts";
import type { GuestLine } from "../policy/fleet-policy.ts";
import { expectQuiet } from "./state-matrix.ts";
import { machine, VsphereFixture } from "./vsphere-fixture.ts";

type Line = Omit<GuestLine, "type">;

let fixture: VsphereFixture;
let admin: VsphereSession;
beforeAll(async () => {
  fixture = await VsphereFixture.start("vcenter", "LocalDS_0", "DC0/DC0_C0");
  admin = await VsphereSession.open(readTarget(fixture.vsphere.uri));
});
afterEach(() => {
  fixture.relay.rule = undefined;
});
afterAll(async () => {
  await admin?.close();
  await fixture?.stop();
});

const sized = (name: string, state = "create"): Line => ({ name, state, resources: { env_memory: "65536" } });
const task = (method: string, on: ManagedObject, ...parameters: XmlElement[]) =>
  runTask(admin, method, on, parameters, undefined);

async function objectNamed(name: string, type = "VirtualMachine"): Promise<ManagedObject> {
  const found = (await admin.retrieveAll(type, ["name"])).find((each) => nameOf(each) === name);
  if (found === undefined) throw new Error(`the simulator has no ${name}`);
  return found.object;
}

async function created(line: Line): Promise<ManagedObject> {
  expect((await fixture.converge(line)).promises).toMatchObject([{ outcome: "repaired" }]);
  return objectNamed(line.name);
}

async function moveToFolder(guest: ManagedObject): Promise<void> {
  const top = await objectNamed("vm", "Folder");
  await admin.call("CreateFolder", top, [newElement("name", {}, [guest.id])]);
  await task("MoveIntoFolder_Task", await objectNamed(guest.id, "Folder"), reference("list", guest));
}

/** Renames a machine. Names are unique per folder, so it is first moved to a new folder. */
async function rename(guest: ManagedObject, name: string): Promise<void> {
  await moveToFolder(guest);
  await task("Rename_Task", guest, newElement("newName", {}, [name]));
}

/** Converges, and asserts that no call was sent that changes a machine. */
async function untouched(line: Line) {
  const first = fixture.relay.calls.length;
  const [report] = (await fixture.converge(line)).promises;
  const methods = fixture.relay.calls.slice(first).map(({ method }) => method);
  expect(methods.filter((method) => /VM|Guest/.test(method))).toEqual([]);
  return report;
}

const failure = (reason: string) => ({ outcome: "failed", reason: expect.stringContaining(reason) });
const edit = ({ id }: ManagedObject, change: (guest: string) => string) => {
  fixture.relay.rule = editObjects(`>${id}</obj>`, change);
};

describe("a guest whose data in vSphere is unreliable", () => {
  let guest: ManagedObject;
  beforeAll(async () => {
    guest = await created(sized("shaky"));
  });
  const inaccessible = (text: string) => withConnectionState(replaceProperty(text, "config"), "inaccessible");
  const listedAs = (name: string) => (text: string) =>
    replaceProperty(inaccessible(text), "name", property("name", name));
  const question = "<text>No space left</text><choice><choiceInfo><label>Retry</label></choiceInfo></choice>";

  test.for<[string, string, (text: string) => string]>([
    ["disconnected", "disconnected", (text) => withConnectionState(text, "disconnected")],
    ["orphaned", "orphaned", (text) => withConnectionState(text, "orphaned")],
    ["invalid", "invalid", (text) => withConnectionState(replaceProperty(text, "config"), "invalid")],
    ["inaccessible", "inaccessible", inaccessible],
    ["listed by its path", "inaccessible", listedAs("%2fvmfs%2fvolumes%2f5f%2fshaky%2fshaky.vmx")],
    ["listed as Unknown", "inaccessible", listedAs("Unknown 2")],
    ["being created", "no configuration", (text) => replaceProperty(text, "config")],
    [
      "partly unreadable",
      "SystemError",
      (text) => replaceProperty(text, "config", missingProperty("config", "SystemError")),
    ],
    [
      "asking",
      '"No space left" (Retry)',
      (text) => replaceProperty(text, "runtime.question", property("runtime.question", question)),
    ],
  ])("is neither created nor deleted while %s", async ([, reason, change]) => {
    edit(guest, change);
    for (const state of ["create", "delete"])
      expect(await untouched(sized("shaky", state))).toMatchObject(failure(reason));
    const step = { kind: "destroy-domain", domain: "shaky", reason: "test", tag: "live" } as const;
    await expect(fixture.hypervisor.perform(step)).rejects.toThrow(reason);
  });

  test("has no definition while its devices cannot be read", async () => {
    const path = "config.hardware.device";
    edit(guest, (text) =>
      text.includes(path) ? replaceProperty(text, path, missingProperty(path, "NoPermission")) : text,
    );
    const { texts, refused } = await fixture.hypervisor.domainXml(["shaky"], "inactive");
    expect([texts.size, refused.get("shaky")]).toEqual([0, expect.stringContaining("NoPermission")]);
  });

  test("is not affected by another host that does not respond", async () => {
    const fault = missingProperty("config", "HostNotConnected");
    fixture.relay.rule = editObjects('HostAutoStartManager">boot-list', (text) =>
      text.includes("<name>config</name>") ? replaceProperty(text, "config", fault) : text,
    );
    expectQuiet(await fixture.converge(sized("shaky")));
  });
});

describe("guest names", () => {
  test("two guests with one name are not touched, but a Fault Tolerance pair counts as one guest", async () => {
    await rename(await objectNamed("DC0_C0_RP0_VM0"), "twin");
    const second = await objectNamed("DC0_C0_RP0_VM1");
    await rename(second, "twin");
    expect(await untouched(sized("twin", "delete"))).toMatchObject(failure("2 guests of this name"));
    edit(second, (text) => replaceProperty(text, "config.ftInfo", property("config.ftInfo.role", "2")));
    expectQuiet(await fixture.converge({ name: "twin", state: "running" }));
  });

  test("a guest outside the cluster is neither touched nor created again", async () => {
    for (const state of ["create", "delete"])
      expect(await untouched(sized("DC0_H0_VM0", state))).toMatchObject(failure("outside DC0_C0"));
  });

  test("a guest of the same name outside the cluster is ignored, unless it is a running copy", async () => {
    const own = await created(sized("local"));
    const other = await objectNamed("DC0_H0_VM1");
    await rename(other, "local");
    expect((await fixture.converge(sized("local", "down"))).counts).toMatchObject({ repaired: 1 });
    const found = await admin.retrieve([own, other], own.type, ["runtime.powerState", "config.uuid"]);
    expect(found.map((each) => textAt(each, "runtime.powerState"))).toEqual(["poweredOff", "poweredOn"]);
    const [uuid = ""] = found.map((each) => textAt(each, "config.uuid"));
    edit(other, (text) => replaceProperty(text, "config.uuid", property("config.uuid", uuid)));
    expect(await untouched(sized("local"))).toMatchObject(failure("a copy of it may be running"));
  });

  test("a guest that was renamed or converted to a template is not created again", async () => {
    await rename(await created(sized("former")), "latter");
    expect(await untouched(sized("former"))).toMatchObject(failure("'latter'"));
    const golden = await created(sized("golden"));
    await task("PowerOffVM_Task", golden);
    await admin.call("MarkAsTemplate", golden);
    expect(await untouched(sized("golden"))).toMatchObject(failure("template"));
  });

  test("a guest is still found after it moves to another folder", async () => {
    await moveToFolder(await created(sized("filed")));
    expect(await untouched(sized("filed"))).toMatchObject({ outcome: "kept" });
  });

  test("a guest that appears in another folder just before its creation is not created", async () => {
    const guest = await created(sized("late"));
    await moveToFolder(guest);
    // The resource pool is looked up once to list the guests, and again for the creation.
    const hide = editObjects(`>${guest.id}</obj>`, () => "");
    const hypervisor = await openVsphere(fixture.relay.uri.replace("/?", "/DC0/DC0_C0?"));
    onTestFinished(() => hypervisor.close());
    let lookups = 0;
    fixture.relay.rule = (call) => {
      if (call.body.includes("<pathSet>resourcePool<")) lookups += 1;
      return lookups < 2 ? hide(call) : undefined;
    };
    const step = { kind: "define-domain", domain: "late", xml: machine("late", 1, "") } as const;
    await expect(hypervisor.perform(stepOf(step))).rejects.toThrow("has its name");
  });

  test.for<[string, (text: string) => string]>([
    ["renamed", (text) => replaceProperty(text, "name", property("name", "retired"))],
    ["nameless", (text) => replaceProperty(replaceProperty(text, "summary"), "name", property("name", "Unknown"))],
  ])("a guest that is inaccessible and %s is not created again", async ([name, change]) => {
    const guest = await created(sized(name));
    edit(guest, (text) => change(withConnectionState(replaceProperty(text, "config"), "inaccessible")));
    expect(await untouched(sized(name))).toMatchObject(failure("may be the same guest"));
  });

  test("a guest whose name vSphere escapes is found again", async () => {
    expect((await fixture.converge(sized("50%2f"))).counts).toMatchObject({ repaired: 1 });
    expectQuiet(await fixture.converge(sized("50%2f")));
  });
});

describe("disks", () => {
  const pathOf = (name: string, ending = "") => `[LocalDS_0] ${name}/${name}${ending}.vmdk`;
  const withDisk = (name: string, file = pathOf(name), dev = "sda", state = "create"): Line => {
    const disk = `<disk type='file' device='disk'><source file='${file}'/><target dev='${dev}' bus='scsi'/></disk>`;
    return { name, state, resources: { env_spec: machine(name, 1, disk) } };
  };
  const createdWithDisk = async (name: string) => {
    const step = { kind: "create-volume", domain: name, path: pathOf(name), capacityBytes: 1024 ** 2 } as const;
    await fixture.hypervisor.perform({ ...step, reason: "test", tag: "live" });
    const guest = await created(withDisk(name));
    expectQuiet(await fixture.converge(withDisk(name)));
    return guest;
  };
  const waits = (why: string) => ({ pending: [{ why: expect.stringContaining(why) }] });

  test.for(["FlatVer2", "SeSparse", "SparseVer2", "RawDiskMappingVer1"])(
    "a %s disk with snapshots stays attached",
    async (type) => {
      const guest = await createdWithDisk(type);
      const link = (ending: string, parent = "") => `<fileName>${pathOf(type, ending)}</fileName>${parent}`;
      const chain = link("-000002", `<parent>${link("-000001", `<parent>${link("")}</parent>`)}</parent>`);
      edit(guest, (text) => text.replace(link(""), chain).replace("DiskFlatVer2", `Disk${type}`));
      expect(await untouched(withDisk(type))).toMatchObject({ outcome: "kept", pending: [] });
      expect(await fixture.xmlOf(type)).toContain(pathOf(type));
      expect((await untouched(withDisk(type, pathOf(type, "-000001"))))?.outcome).not.toBe("failed");
      expect(await untouched(withDisk(type, pathOf(type, "-000001")))).toMatchObject({ outcome: "kept", pending: [] });
      expect(await untouched(withDisk(type, pathOf(type), "sdb"))).toMatchObject(waits("has snapshots"));
    },
  );

  test("a disk is not swapped back after Storage vMotion, or replaced while in use", async () => {
    const guest = await createdWithDisk("moved");
    edit(guest, (text) => text.replace(pathOf("moved"), "[fast] moved/moved.vmdk"));
    expect(await untouched(withDisk("moved"))).toMatchObject({ drift: [{ what: expect.stringContaining("[fast]") }] });
    fixture.relay.rule = undefined;
    expect(await untouched(withDisk("moved", pathOf("moved", "-new")))).toMatchObject(waits("is in use"));
  });

  test("a deleted guest is not created again from the base of its snapshots", async () => {
    await createdWithDisk("past");
    const [store] = await admin.retrieve([await objectNamed("LocalDS_0", "Datastore")], "Datastore", ["summary.url"]);
    writeFileSync(join(store === undefined ? "" : textAt(store, "summary.url"), "past/past-000001.vmdk"), "");
    expect((await fixture.converge(withDisk("past", undefined, "sda", "delete"))).counts).toMatchObject({
      repaired: 1,
    });
    expect(await untouched(withDisk("past"))).toMatchObject(failure("past-000001.vmdk"));
  });
});

describe("a guest that was moved to another datacenter", () => {
  /** The simulator cannot move a guest between datacenters, so the relay removes it from the datacenter's views. */
  const moved = async (guest: ManagedObject) => {
    const views: string[] = [];
    const hide = editObjects(`>${guest.id}</obj>`, () => "");
    fixture.relay.rule = async (call) => {
      if (views.some((view) => call.body.includes(view))) return hide(call);
      if (call.method !== "CreateContainerView" || !call.body.includes("Datacenter")) return undefined;
      const response = await call.forward();
      if (!call.body.includes(">Datacenter<")) views.push(/"ContainerView"(>[^<]+<)/.exec(response)?.[1] ?? response);
      return response;
    };
    await fixture.reconnect();
  };

  test("is neither touched nor created again", async () => {
    await moved(await created(sized("abroad")));
    for (const state of ["create", "down", "delete"])
      expect(await untouched(sized("abroad", state))).toMatchObject(failure("outside the datacenter"));
  });

  test("is not created again under its former name", async () => {
    const guest = await created(sized("emigrant"));
    await task("Rename_Task", guest, newElement("newName", {}, ["immigrant"]));
    await moved(guest);
    expect(await untouched(sized("emigrant"))).toMatchObject(failure("'immigrant'"));
  });

  test("does not affect a guest of the same name in this datacenter", async () => {
    await created(sized("native"));
    const other = await created(sized("foreign"));
    await rename(other, "native");
    await moved(other);
    expectQuiet(await fixture.converge(sized("native")));
  });
});
