import {
  childNamed,
  describeSource,
  disksByTarget,
  leftDisks,
  parseXml,
  withChild,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { defaultPlannerSettings } from "@berth/planner";
import { describe, expect, test } from "vitest";
import { LibvirtModel } from "./support/libvirt-model.ts";
import { performPlan, planPass } from "./support/pass.ts";
import { guest, guestXml, spec } from "./support/promises.ts";
import { converge, kinds, ownership } from "./support/two-passes.ts";

const image = (type: string, format: string, source: string, below = "") =>
  `<disk type='${type}' device='disk'><driver name='qemu' type='${format}'/>${source}${below}<target dev='vdb' bus='virtio'/></disk>`;
const file = (path: string, format = "raw", below = "") => image("file", format, `<source file='${path}'/>`, below);
const backedBy = (path: string) =>
  `<backingStore type='file'><format type='raw'/><source file='${path}'/></backingStore>`;
const remote = (protocol: string, name: string, host: string) =>
  image("network", "raw", `<source protocol='${protocol}' name='${name}'><host ${host}/></source>`);

const original = file("/hdd/data.img");
const overlay = file("/hdd/data.s1", "qcow2", backedBy("/hdd/data.img"));

const policy = (disk: string, edit = (xml: string) => xml) =>
  guest("g", { resources: spec(edit(guestXml("g", { devices: disk }))) });

function root(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

/** Replaces a disk in both definitions, as a block job does. */
function pivot(model: LibvirtModel, disk: string, target = "vdb"): void {
  const domain = model.domains.get("g");
  if (domain?.inactive === undefined || domain.active === undefined) throw new Error("g does not run");
  const moved = (definition: XmlElement) =>
    root(writeXml(definition).replace(/<disk .*?<\/disk>/gs, (old) => (old.includes(`dev='${target}'`) ? disk : old)));
  [domain.inactive, domain.active] = [moved(domain.inactive), moved(domain.active)];
}

function movedTo(disk: string, stated = original): LibvirtModel {
  const model = new LibvirtModel();
  converge(model, policy(stated));
  pivot(model, disk);
  return model;
}

function imageOf(disk: XmlElement | undefined) {
  const parts = ["source", "backingStore"].map((name) => disk && childNamed(disk, name));
  const format = disk && childNamed(disk, "driver")?.attributes.get("type");
  return [disk?.attributes.get("type"), format, ...parts.map((part) => part && writeXml(part))];
}

function expectNextStartOn(model: LibvirtModel, disk: string, target = "vdb"): void {
  const disks = disksByTarget(model.domains.get("g")?.inactive as XmlElement);
  expect(imageOf(disks.get(target))).toEqual(imageOf(root(disk)));
}

describe("the list of left disks", () => {
  const list = (...sources: string[]) =>
    `<berth-left:disks xmlns:berth-left="urn:berth:left-disks:1">${sources.map((source) => `<berth-left:disk target="vdb" source="${source}"/>`).join("")}</berth-left:disks>`;
  const other = `<site:owner xmlns:site="urn:site">ops</site:owner>`;
  const stating =
    (notes: string, more = "") =>
    (xml: string) =>
      xml.replace("</name>", `</name>${more}${notes && `<metadata>${notes}</metadata>`}`);

  describe.each([
    ["only that list", list("/first")],
    ["that list and another note", list("/first") + other],
    ["another note", other],
  ])("in a guest whose policy states %s", (_, notes) => {
    test.each([
      ["stays as it is", stating(notes), true],
      ["has never been applied", stating(notes), false],
      ["changes elsewhere", stating(notes, "<title>new</title>"), true],
      ["drops its notes", stating(""), true],
      ["states another list", stating(list("/other")), true],
    ])("survives if that policy %s", (_, edit, hasRecord) => {
      const model = new LibvirtModel();
      converge(model, policy(original, stating(notes)));
      const domain = model.domains.get("g");
      if (domain?.inactive === undefined) throw new Error("g is not defined");
      const moved = list("/first", "/second") + (notes.includes(other) ? other : "");
      domain.inactive = withChild(domain.inactive, root(`<metadata>${moved}</metadata>`));
      if (!hasRecord) model.applied.clear();
      converge(model, policy(original, edit));
      const left = leftDisks(model.domains.get("g")?.inactive as XmlElement);
      expect(left.map(({ source }) => source)).toEqual(["/first", "/second"]);
    });
  });
});

describe.each([
  ["a copy", file("/ssd/data.img")],
  ["an overlay", overlay],
  ["a flattened overlay", file("/hdd/data.s1", "qcow2")],
  ["a block device", image("block", "raw", "<source dev='/dev/vg/data'/>")],
  ["a network disk", remote("rbd", "pool/data", "name='mon1'")],
  ["a pool volume", image("volume", "qcow2", "<source pool='fast' volume='data'/>")],
  ["the same file in another format", file("/hdd/data.img", "qcow2")],
])("a disk that was moved to %s", (_title, moved) => {
  const drifted = [{ what: expect.stringMatching(/^vdb /), remedy: expect.stringContaining("env_spec") }];

  describe.each([true, false])("(with a record of the applied definition: %s)", (hasRecord) => {
    const host = () => {
      const model = movedTo(moved);
      if (!hasRecord) model.applied.clear();
      return model;
    };

    test("stays there, and is reported as drift until policy names the new image", () => {
      const model = host();
      for (const pass of converge(model, policy(original)))
        expect(pass).toMatchObject({ steps: [], pending: [], drift: drifted });
      for (const pass of converge(model, policy(moved))) {
        expect(pass).toMatchObject({ steps: [], pending: [] });
        expect(pass.drift).toBeUndefined();
      }
      expectNextStartOn(model, moved);
    });

    test.each<[string, string, string]>([
      ["memory", ">512<", ">256<"],
      ["the machine type", "machine='pc'", "machine='q35'"],
      ["the disk's cache mode", "name='qemu'", "name='qemu' cache='none'"],
      ["another disk", "<interface", `${file("/hdd/more.img").replace("vdb", "vdc")}<interface`],
    ])("stays there when policy changes %s", (_what, before, after) => {
      const model = host();
      const [first, second] = converge(
        model,
        policy(original, (xml) => xml.replace(before, after)),
      );
      expect(kinds(first)).toContain("define-domain");
      expect(second.drift).toEqual(drifted);
      expectNextStartOn(model, moved);
    });
  });

  test("stays there when policy puts it on another bus", () => {
    const model = movedTo(moved);
    converge(model, policy(original.replace("dev='vdb' bus='virtio'", "dev='sdb' bus='scsi'")));
    expectNextStartOn(model, moved, "sdb");
  });

  test("moves to a source that policy newly states, without its old format and backing chain", () => {
    const model = movedTo(moved);
    const [, second] = converge(model, policy(file("/new/data.img")));
    expect(second.drift).toBeUndefined();
    expectNextStartOn(model, file("/new/data.img"));
  });
});

test("a disk stays on the base that its overlay was committed to", () => {
  const model = movedTo(original, overlay);
  expect(converge(model, policy(overlay))[1].drift).toMatchObject([
    { what: "vdb is on /hdd/data.img, not on /hdd/data.s1" },
  ]);
  expectNextStartOn(model, original);
});

test("a backing chain that policy states is not restored after a block pull", () => {
  const model = movedTo(file("/hdd/data.s1", "qcow2"), overlay);
  expect(converge(model, policy(overlay))[1].drift).toMatchObject([
    { what: "vdb is no longer backed by /hdd/data.img" },
  ]);
  expectNextStartOn(model, file("/hdd/data.s1", "qcow2"));
});

test("a disk stays on its overlay when policy changes to the overlay's backing image", () => {
  const model = movedTo(overlay, file("/old/data.img"));
  converge(model, policy(original));
  expectNextStartOn(model, overlay);
});

test("an overlay keeps its format when policy updates only the path", () => {
  const model = movedTo(overlay);
  const [, second] = converge(model, policy(file("/hdd/data.s1")));
  expect(second.drift).toMatchObject([{ what: "vdb has the format qcow2, not raw" }]);
  expectNextStartOn(model, overlay);
});

test("new Ceph monitors apply to a disk that has not moved, and do not revert a moved disk", () => {
  const [before, after] = [remote("rbd", "a/data", "name='mon1'"), remote("rbd", "a/data", "name='mon2'")];
  const [unmoved, copy] = [movedTo(before, before), remote("rbd", "b/data", "name='mon1'")];
  converge(unmoved, policy(after));
  expectNextStartOn(unmoved, after);
  const moved = movedTo(copy, before);
  converge(moved, policy(after));
  expectNextStartOn(moved, copy);
});

test("a default port that libvirt adds is not drift, but a different server is", () => {
  const stated = remote("nbd", "data", "name='a'");
  const driftOn = (host: string) => converge(movedTo(remote("nbd", "data", host), stated), policy(stated))[1].drift;
  expect(driftOn("name='a' port='10809'")).toBeUndefined();
  expect(driftOn("name='b'")).toMatchObject([{ what: "vdb is on nbd://b/data, not on nbd://a/data" }]);
});

test("a read-only disk is restored to what policy states", () => {
  const medium = (path: string) => file(path, "raw", "<readonly/>");
  const model = movedTo(medium("/iso/b"), medium("/iso/a"));
  expect(converge(model, policy(medium("/iso/a")))[0].drift).toBeUndefined();
  expectNextStartOn(model, medium("/iso/a"));
});

describe("a guest built from resources", () => {
  const built = (memoryKib = 524288, diskMb = 8) =>
    guest("g", { resources: { memoryKib, diskMb, baseline: "/base.qcow2" } });
  const inDefault = "/var/lib/libvirt/images/g.qcow2";

  function convergeIn(volumeDirectory: string, model: LibvirtModel, promise: GuestPromise = built()) {
    const made = planPass(model, {
      promises: [promise],
      ownership,
      settings: { ...defaultPlannerSettings, volumeDirectory },
    });
    performPlan(model, made);
    return made.items[0];
  }

  const definitionOf = (model: LibvirtModel) => writeXml(model.domains.get("g")?.inactive as XmlElement);

  test("stays on a moved disk, and gets no new disk when the old file is deleted", () => {
    const model = new LibvirtModel();
    converge(model, built());
    const moved = file("/ssd/g.qcow2", "qcow2").replace("vdb", "vda");
    pivot(model, moved, "vda");
    model.volumes.clear();
    const [first, second] = converge(model, built(262144));
    expect(kinds(first)).not.toContain("create-volume");
    expect(second.drift).toMatchObject([{ what: `vda is on /ssd/g.qcow2, not on ${inDefault}` }]);
    expectNextStartOn(model, moved, "vda");
  });

  test("stays on the overlay of Berth's own snapshot, without drift", () => {
    const model = new LibvirtModel();
    converge(model, built());
    const own = file("/ssd/g-vda.before.qcow2", "qcow2", backedBy(inDefault)).replace("vdb", "vda");
    pivot(model, own, "vda");
    expect(converge(model, built(262144))[1].drift).toBeUndefined();
    expectNextStartOn(model, own, "vda");
  });

  test("gets its disk in the volume directory, and keeps it when that setting changes", () => {
    const model = new LibvirtModel();
    convergeIn("/srv/a", model);
    expect(convergeIn("/srv/b", model)).toMatchObject({
      steps: [],
      drift: [{ what: expect.stringContaining("/srv/a") }],
    });
    expect([...model.volumes]).toEqual(["/srv/a/g.qcow2"]);
    expect(definitionOf(model)).toContain("/srv/a/g.qcow2");
  });

  test("keeps and grows a disk in the default directory, and reuses it when it is defined again", () => {
    const model = new LibvirtModel();
    converge(model, built());
    model.volumeBytes.set(inDefault, 8 * 1024 ** 2);
    const grown = convergeIn("/srv/a", model, built(524288, 16));
    expect(grown?.steps).toMatchObject([{ kind: "grow-volume", path: inDefault }]);
    expect(grown?.drift).toBeUndefined();
    model.domains.clear();
    convergeIn("/srv/a", model);
    expect([...model.volumes]).toEqual([inDefault]);
    expect(definitionOf(model)).toContain(inDefault);
  });
});

test("the overlay of Berth's own snapshot is no drift while it rests on the stated image, and outlasts a change", () => {
  const own = file("/hdd/g-vdb.before.qcow2", "qcow2", backedBy("/hdd/data.img"));
  const model = movedTo(own);
  const [first, second] = converge(model, policy(original + file("/hdd/more.img").replace("vdb", "vdc")));
  expect(kinds(first)).toContain("define-domain");
  expect([first.drift, second.drift]).toEqual([undefined, undefined]);
  expectNextStartOn(model, own);
  pivot(model, file("/hdd/g-vdb.before.qcow2", "qcow2"));
  expect(converge(model, policy(original))[1].drift).toHaveLength(1);
});

test("a definition record is marked as in sync only while no disk has drifted", () => {
  const model = new LibvirtModel();
  const isInSync = (stated: string) => {
    converge(model, policy(stated));
    return model.applied.get("guest g")?.inSync === true;
  };
  expect(isInSync(original)).toBe(true);
  pivot(model, overlay);
  expect([isInSync(original), isInSync(overlay)]).toEqual([false, true]);
});

describe("a disk from a tag", () => {
  const tagged = (...devices: string[]) =>
    guest("g", { resources: { memoryKib: 65_536 }, ...(devices.length > 0 && { devices }) });
  const targets = (model: LibvirtModel) => [...disksByTarget(model.domains.get("g")?.inactive as XmlElement).keys()];

  test("stays on its overlay when another one is added, and leaves with its tag", () => {
    const [model, second] = [new LibvirtModel(), file("/hdd/more.img").replace("vdb", "vdc")];
    converge(model, tagged(original));
    pivot(model, overlay);
    converge(model, tagged(original));
    converge(model, tagged(original, second));
    expectNextStartOn(model, overlay);
    converge(model, tagged(second));
    expect(targets(model)).toEqual(["vdc"]);
    converge(model, tagged());
    expect(targets(model)).toEqual([]);
  });
});

describe("a disk with an overlay of `berth snapshot`", () => {
  const own = file("/hdd/g-vdb.s1.qcow2", "qcow2", backedBy("/hdd/data.img"));

  test("stays on it while policy moves the image below, again and again", () => {
    const model = movedTo(own);
    for (const path of ["/ssd/data.img", "/nvme/data.img"]) {
      const [, second] = converge(model, policy(file(path)));
      expect(second.drift).toMatchObject([{ remedy: expect.stringContaining("state /hdd/data.img, and delete") }]);
      expectNextStartOn(model, own);
    }
    expect(converge(model, policy(original))[1].drift).toBeUndefined();
    expectNextStartOn(model, own);
  });

  test.each([
    ["names the overlay in another directory", original, file("/ssd/g-vdb.s1.qcow2", "qcow2")],
    ["has named the overlay itself", own, file("/ssd/flat.qcow2", "qcow2")],
  ])("moves if policy %s", (_, before, moved) => {
    const model = movedTo(own);
    converge(model, policy(before));
    converge(model, policy(moved));
    expectNextStartOn(model, moved);
  });
});

test.each([
  ["may be its copy", "", []],
  ["has a serial number of its own", "<serial>other</serial>", ["attach", "detach"]],
])("a running guest's disk is replaced live or not by one under another target that %s", (_, serial, expected) => {
  const model = new LibvirtModel();
  converge(model, policy(original));
  const [first] = converge(model, policy(file("/ssd/big.img", "raw", serial).replace("vdb", "vdc")));
  expect(first.steps.flatMap((step) => (step.kind === "change-device" ? step.how : [])).sort()).toEqual(expected);
  expect(first.pending?.length ?? 0).toBe(2 - expected.length);
});

test("a disk is detached live once policy withdraws the one that was to replace it", () => {
  const model = new LibvirtModel();
  converge(model, policy(original));
  converge(model, policy(file("/ssd/big.img").replace("vdb", "vdc")));
  const [first, second] = converge(model, policy(""));
  expect(first.steps.filter(({ kind }) => kind === "change-device")).toMatchObject([{ how: "detach" }]);
  expect(second.steps).toEqual([]);
});

test("a disk whose former target returns, as by a revert, is not defined twice", () => {
  const model = new LibvirtModel();
  const retargeted = policy(original.replace("vdb", "vdc"));
  converge(model, retargeted);
  pivot(model, original, "vdc");
  converge(model, retargeted);
  const disks = disksByTarget(model.domains.get("g")?.inactive as XmlElement);
  expect(["vdb", "vdc"].filter((target) => disks.has(target))).toEqual(["vdc"]);
});

test("a running guest gets no further disk while another is to leave its image", () => {
  const model = new LibvirtModel();
  converge(model, policy(original));
  const [first] = converge(model, policy(file("/ssd/blank.img") + file("/ssd/copy.img").replace("vdb", "vdc")));
  expect(first.steps.filter((step) => step.kind === "change-device" && step.how === "attach")).toEqual([]);
  expect(first.pending?.map(({ why }) => why)).toContainEqual(expect.stringContaining("replaces another"));
});

describe("a disk that a command has moved to a volume", () => {
  const volume = file("/pool/volume.img");
  const retargeted = (disk: string) => disk.replace("vdb", "vdc");

  function moved(): LibvirtModel {
    const model = movedTo(volume);
    const domain = model.domains.get("g");
    if (domain?.inactive === undefined) throw new Error("g is not defined");
    const note = `<berth-left:disks xmlns:berth-left="urn:berth:left-disks:1"><berth-left:disk target="vdb" source="/hdd/data.img"/></berth-left:disks>`;
    domain.inactive = withChild(domain.inactive, root(`<metadata>${note}</metadata>`));
    converge(model, policy(volume));
    return model;
  }

  const sourcesIn = (model: LibvirtModel) =>
    [...disksByTarget(model.domains.get("g")?.inactive as XmlElement)]
      .filter(([target]) => target !== "vda")
      .map(([target, disk]) => `${target}=${describeSource(disk)}`)
      .sort();

  test.each([
    ["the volume", volume, ["vdc=/pool/volume.img"]],
    ["what may be its copy", file("/ssd/copy.img"), ["vdc=/ssd/copy.img"]],
    ["another device", file("/ssd/other.img", "raw", "<serial>other</serial>"), []],
  ])("never returns to its original by a rollback from %s under another target", (_, later, expected) => {
    const model = moved();
    converge(model, policy(retargeted(later)));
    const [, second] = converge(model, policy(original));
    expect([sourcesIn(model), second.steps, second.drift?.length]).toEqual([expected, [], 1]);
    converge(model, policy(retargeted(later)));
    expect(sourcesIn(model)).toEqual([`vdc=${describeSource(root(later))}`]);
    converge(model, policy(""));
    expect(sourcesIn(model)).toEqual([]);
  });

  test("keeps no disk attached that a later change removes", () => {
    const model = moved();
    for (const disks of ["", original + retargeted(file("/ssd/new.img")), original]) converge(model, policy(disks));
    expect(sourcesIn(model)).toEqual([]);
  });

  test("is not defined twice if policy gives its target to another image", () => {
    const model = moved();
    converge(model, policy(file("/ssd/new.img") + retargeted(volume)));
    expect(sourcesIn(model)).toEqual(["vdb=/ssd/new.img", "vdc=/pool/volume.img"]);
  });
});
