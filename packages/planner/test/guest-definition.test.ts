import { writeXml, type XmlElement } from "@berth/domain-xml";
import type { EnvironmentResources, GuestPromise } from "@berth/model";
import { describeStep } from "@berth/planner";
import { describe, expect, test } from "vitest";
import { LibvirtModel } from "./support/libvirt-model.ts";
import { planPass } from "./support/pass.ts";
import { guest, guestXml, network, networkXml, spec } from "./support/promises.ts";
import { converge, kinds, ownership, runningHost } from "./support/two-passes.ts";

describe("a spec that changed while the guest runs", () => {
  test("changes the definition, keeps the guest running, and reports the pending changes", () => {
    const model = runningHost(guestXml("g"));
    const wanted = guestXml("g", {
      memoryMib: 1024,
      devices: "<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>",
    });
    const [first, second] = converge(model, guest("g", { resources: spec(wanted) }));
    expect(kinds(first)).toEqual(["define-domain", "change-device"]);
    expect(first.steps[0]).toMatchObject({
      tag: "next boot",
      reason: "memory: 1048576 KiB wanted, 524288 KiB now; devices/rng: model=virtio wanted, missing now",
    });
    expect(second.pending).toEqual([
      {
        what: "memory: 1048576 KiB wanted, 524288 KiB now",
        why: "the running guest takes at most 524288 KiB",
        tag: "next boot",
      },
      {
        what: "devices/rng: model=virtio wanted, missing now",
        why: "no change-device here",
        tag: "next boot",
      },
    ]);
    expect(model.domains.get("g")?.state).toBe("running");
  });

  test("keeps devices that predate the policy, even when the machine type changes", () => {
    const own = "<disk type='file'><source file='/images/own.img'/><target dev='vdb' bus='virtio'/></disk>";
    const model = runningHost(guestXml("g", { devices: own }));
    const [first] = converge(model, guest("g", { resources: spec(guestXml("g")) }));
    expect(kinds(first)).toEqual([]);
    model.applied.clear();
    const other = guestXml("g").replace("<os>", "<os><boot dev='hd'/>").replace("machine='pc'", "machine='q35'");
    const [second] = converge(model, guest("g", { resources: spec(other) }));
    expect(kinds(second)).toEqual(["define-domain"]);
    expect(writeXml(model.domains.get("g")?.inactive as XmlElement)).toContain("/images/own.img");
  });

  test("reverts a live change immediately when policy reverts it", () => {
    const sized = (count: number) =>
      guest("g", { resources: spec(guestXml("g", { vcpu: `<vcpu current='${count}'>4</vcpu>` })) });
    const model = runningHost(guestXml("g", { vcpu: "<vcpu current='1'>4</vcpu>" }));
    for (const count of [3, 1, 3]) {
      const [first] = converge(model, sized(count));
      expect(first.steps.map(describeStep)).toEqual(["define g", `set g to ${count} CPUs now`]);
    }
  });

  test("adds vCPUs up to the maximum live, and the rest at the next boot", () => {
    const small = guestXml("g", { vcpu: "<vcpu current='1'>4</vcpu>" });
    const live = converge(
      runningHost(small),
      guest("g", { resources: spec(guestXml("g", { vcpu: "<vcpu current='3'>4</vcpu>" })) }),
    );
    expect(live[0].steps.map(describeStep)).toEqual(["define g", "set g to 3 CPUs now"]);
    expect(live[1].pending).toEqual([]);
    const late = converge(
      runningHost(small),
      guest("g", { resources: spec(guestXml("g", { vcpu: "<vcpu>6</vcpu>" })) }),
    );
    expect(late[0].steps.map(describeStep)).toEqual(["define g", "set g to 4 CPUs now"]);
    expect(late[1].pending.map((change) => change.what)).toEqual(["vcpu: 6 wanted, 4 now"]);
  });

  test("reduces memory through the balloon once, and does not retry if the guest does not comply", () => {
    for (const cooperative of [true, false]) {
      const model = runningHost(guestXml("g"));
      const domain = model.domains.get("g");
      if (domain !== undefined) domain.cooperative = cooperative;
      const [first, second] = converge(model, guest("g", { resources: { memoryKib: 262144 } }));
      expect(kinds(first)).toEqual(["define-domain", "set-memory"]);
      expect(second.pending.map((change) => change.why)).toEqual(cooperative ? [] : ["not there yet"]);
    }
  });

  test("defers a memory change to the next boot if the guest has no balloon", () => {
    const model = runningHost(guestXml("g", { devices: "<memballoon model='none'/>" }));
    const [, second] = converge(model, guest("g", { resources: { memoryKib: 262144 } }));
    expect(second.pending.map((change) => change.why)).toEqual(["the balloon cannot do that"]);
  });

  test("reports why a change is pending when the guest does not release vCPUs", () => {
    const model = runningHost(guestXml("g", { vcpu: "<vcpu>4</vcpu>" }));
    const domain = model.domains.get("g");
    if (domain !== undefined) domain.cooperative = false;
    const [first, second] = converge(model, guest("g", { resources: { cpus: 2 } }));
    expect(first.steps.map(describeStep)).toEqual(["define g", "set g to 2 CPUs now"]);
    expect(second.pending).toEqual([
      { what: "vcpu@current: 2 wanted, missing now", why: "the guest keeps its processors", tag: "next boot" },
    ]);
  });
});

describe("the resources of an existing guest", () => {
  test.each<[string, EnvironmentResources, string[]]>([
    ["matching resources change nothing", { cpus: 2, memoryKib: 524288 }, []],
    ["more memory redefines the guest", { memoryKib: 1048576 }, ["define-domain"]],
    ["more vCPUs than the maximum redefine the guest", { cpus: 8 }, ["define-domain"]],
    ["fewer vCPUs redefine the guest", { cpus: 1 }, ["define-domain"]],
    ["a disk that the guest does not use changes nothing", { diskMb: 2048 }, []],
  ])("%s", (_title, resources, expected) => {
    const model = new LibvirtModel();
    model.define("g", guestXml("g"));
    const [first] = converge(model, guest("g", { state: "running", resources }));
    expect(kinds(first)).toEqual([...expected, "start-domain"]);
  });

  test("a different network changes the definition, and keeps the MAC address", () => {
    const model = new LibvirtModel();
    const before = model.define("g", guestXml("g")).inactive;
    const promise = guest("g", { interface: { addresses: ["192.0.2.1"], network: "dmz" } });
    const [first] = converge(model, promise);
    expect(kinds(first)).toEqual(["define-domain", "start-domain"]);
    const mac = /<mac address='[^']*'/;
    const [step] = first.steps;
    expect(step?.kind === "define-domain" && mac.exec(step.xml)?.[0]).toBe(`<mac address='${macOf(before)}'`);
    expect(step?.kind === "define-domain" && step.xml).toContain("network='dmz'");
    expect(step?.kind === "define-domain" && step.xml).toContain("<berth:address>192.0.2.1</berth:address>");
  });

  test("a missing disk that the definition uses is created again", () => {
    const model = new LibvirtModel();
    const promise = guest("g", { resources: { memoryKib: 524288, diskMb: 2048 } });
    converge(model, promise);
    model.volumes.clear();
    const [again] = converge(model, promise);
    expect(kinds(again)).toEqual(["create-volume"]);
  });
});

function macOf(domain: XmlElement | undefined): string | undefined {
  return domain === undefined ? undefined : /<mac address='([^']*)'/.exec(writeXml(domain))?.[1];
}

describe("a guest that is built from resources", () => {
  test("gets its disk and definition and starts, in one convergence run", () => {
    const model = new LibvirtModel();
    const promise = guest("g", {
      resources: { cpus: 2, memoryKib: 1048576, diskMb: 2048, baseline: "/images/base.qcow2" },
      interface: { addresses: [], network: "lan" },
    });
    const [first] = converge(model, promise);
    expect(first.steps[0]).toEqual({
      kind: "create-volume",
      domain: "g",
      path: "/var/lib/libvirt/images/g.qcow2",
      capacityBytes: 2048 * 1024 * 1024,
      backing: { path: "/images/base.qcow2", format: "qcow2" },
      tag: "live",
      reason: "its disk does not exist",
    });
    expect(kinds(first)).toEqual(["create-volume", "define-domain", "start-domain"]);
    expect(first.warnings).toEqual(["network lan is not active: the guest will not start without it"]);
  });

  describe("in a fleet", () => {
    const disk = (more: Partial<EnvironmentResources> = {}) =>
      guest("g", { resources: { memoryKib: 524288, diskMb: 2048, ...more } });
    const planned = (promise: GuestPromise, epoch: number, model = new LibvirtModel(), more = {}) => {
      const ownership = new Map([["g", { kind: "holds" as const, epoch, validUntilMs: 4000, ...more }]]);
      const [item] = planPass(model, { promises: [promise], ownership }).items;
      if (item === undefined) throw new RangeError("each promise has its part of the plan");
      return item;
    };

    test("gets its disk with its first claim", () => {
      expect(kinds(planned(disk(), 1))).toContain("create-volume");
    });

    test("gets no empty disk if it may have run before, because its storage may be unmounted", () => {
      const taken = planned(disk(), 4);
      expect(taken).toMatchObject({ steps: [], failure: { code: "DISK_MISSING" } });
      expect(taken.failure?.message).toContain("/var/lib/libvirt/images/g.qcow2");
      const model = new LibvirtModel();
      converge(model, disk());
      model.volumes.clear();
      expect(planned(disk(), 4, model)).toMatchObject({ steps: [], failure: { code: "DISK_MISSING" } });
    });

    test("is planned normally if its disk exists, whichever host had it before", () => {
      const model = new LibvirtModel();
      converge(model, disk());
      expect(planned(disk(), 4, model).failure).toBeUndefined();
    });

    test("gets a fresh disk from its image only if its data may be discarded", () => {
      const promise = disk({ baseline: "/images/base.qcow2" });
      expect(planned(promise, 4)).toMatchObject({ steps: [], failure: { code: "DISK_MISSING" } });
      expect(kinds(planned(promise, 4, new LibvirtModel(), { mayHaveData: false }))).toContain("create-volume");
    });
  });

  test("gets a larger disk when env_disk grows, and a warning when env_disk shrinks", () => {
    const model = new LibvirtModel();
    const path = "/var/lib/libvirt/images/g.qcow2";
    const disk = (diskMb: number) => guest("g", { resources: { memoryKib: 524288, diskMb } });
    converge(model, disk(8));
    model.volumeBytes.set(path, 8 * 1024 ** 2);
    const [larger] = converge(model, disk(16));
    expect(larger.steps).toMatchObject([{ kind: "grow-volume", path, capacityBytes: 16 * 1024 ** 2, live: true }]);
    const [smaller] = converge(model, disk(4));
    expect(smaller).toMatchObject({ steps: [], warnings: [expect.stringContaining("is not shrunk")] });
  });

  test("gets a disk of its backing image's size if env_disk is not stated", () => {
    const [first] = converge(new LibvirtModel(), guest("g", { resources: { baseline: "/images/base.img" } }));
    expect(first.steps[0]).toMatchObject({ kind: "create-volume", backing: { path: "/images/base.img" } });
    expect(first.steps[0]).not.toHaveProperty("capacityBytes");
  });

  test("is connected to the default network only if that is active", () => {
    const xmlOf = (model: LibvirtModel) => {
      const item = planPass(model, { promises: [guest("g", { resources: { cpus: 1 } })], ownership }).items[0];
      return item?.steps.find((step) => step.kind === "define-domain")?.xml;
    };
    const model = new LibvirtModel();
    expect(xmlOf(model)).not.toContain("<interface");
    model.defineNetwork("default", networkXml("default")).active = model.networks.get("default")?.inactive;
    expect(xmlOf(model)).toContain("network='default'");
  });

  test("is planned after a network that the same policy promises", () => {
    const promises = [
      guest("g", { resources: { cpus: 1 } }),
      network("default", { resources: spec(networkXml("default")) }),
    ];
    const made = planPass(new LibvirtModel(), { promises, ownership });
    expect(made.items.map((item) => item.promise.name)).toEqual(["default", "g"]);
    expect(made.items[1]?.steps.find((step) => step.kind === "define-domain")?.xml).toContain("network='default'");
  });

  test("cannot be of type vbox", () => {
    const made = planPass(new LibvirtModel(), {
      promises: [guest("g", { type: "vbox", resources: { cpus: 1 } })],
      ownership,
    });
    expect(made.items[0]?.failure?.code).toBe("NEEDS_SPEC");
  });
});
