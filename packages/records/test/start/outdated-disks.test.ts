import { expect, test } from "vitest";
import { diskVersions, originalsOf, pendingMoves, versionsAtStart } from "../../src/disk-versions.ts";
import type { FoundDisk } from "../../src/disks.ts";
import type { RecordExtension } from "../../src/record-extension.ts";
import { unopenedImages } from "../../src/recorder/unopened-images.ts";
import { disk, movedDefinition } from "./fixtures.ts";
import { definition, missing, onDisk, present, silent, startingHost } from "./starting-host.ts";

const promising = (...places: string[]) => ({ now: { places }, before: undefined, planned: places });
const size = (stoppedMs: number) => ({ format: "raw" as const, virtualBytes: 1, fileBytes: 1, stoppedMs });

/** A step is `run CHAIN POLICY` or `home CHAIN POLICY`. A chain names the top first, and `-` is no disk. */
function recordAfter(steps: string) {
  let held = onDisk({ disks: [disk("/a", { ids: ["/a"] })] });
  for (const step of steps.split(", ")) {
    const [occasion, chain = "", stated = ""] = step.split(" ");
    const [top = "", ...backing] = [...chain].map((name) => `/${name}`);
    const disks = chain === "-" ? [] : [disk(top, { backing, ids: [top] })];
    const unopened = occasion === "run" ? [] : unopenedImages(disks, held);
    const isOpened = (place: string) => !unopened.includes(place);
    const versions = diskVersions(held, { xml: held.xml, disks, isOpened, promised: () => promising(`/${stated}`) });
    held = onDisk({ disks, extension: { unopened, diskVersions: versions } });
  }
  return held;
}

test.each([
  ["a move by policy", "run b b", "/a left /b"],
  ["a move that the home has recorded", "home b b", "/b copy /a"],
  ["the run after that", "home b b, run b b", "/a left /b"],
  ["two moves without a run", "home b b, home c c", "/c copy /a"],
  ["the run after those", "home b b, home c c, run c c", "/a left /c"],
  ["a return from a copy that never ran", "home b b, home a a, run a a", ""],
  ["a block copy", "run b a", "/a stated /b"],
  ["a block copy that policy follows", "run b a, run b b, run b a", "/a left /b"],
  ["two block copies", "run b a, run c a", "/a stated /c"],
  ["a snapshot that is pulled, and that policy follows", "run oa a, run o a, run o o", "/a left /o"],
  ["a snapshot and its merge", "run oa a, run a a", ""],
  ["a revert to the image below an overlay", "run oa a, home a a", ""],
  ["a snapshot of the copy", "run b b, run ob b", "/a left /o"],
  ["the merge of that snapshot", "run b b, run ob b, run b b", "/a left /b"],
  ["a return that the home records", "run b b, home a a", "/a left /b"],
  ["the withdrawal of that return", "run b b, home a a, home b b, run b b", "/a left /b"],
  ["a run on the original", "run b b, home a a, run a a", "/b left /a"],
  ["a detach of the copy", "run b b, run - -", "/a left /b"],
])("the record knows which image has the last writes after %s", (_, steps, expected) => {
  const versions = Object.entries(recordAfter(steps).extension?.diskVersions ?? {});
  expect(versions.map(([place, { is, latest }]) => `${place} ${is} ${latest}`).join()).toBe(expected);
});

test("a move is pending while the definition names another image than the one with the last writes", () => {
  const movesTo = (steps: string, xml: string) => pendingMoves({ ...recordAfter(steps), xml });
  const back = [{ target: "vda", place: "/a", latest: "/b" }];
  expect(movesTo("run b b, home a a", definition("/a"))).toEqual(back);
  expect(movesTo("run b b", definition("/a"))).toEqual(back);
  expect(movesTo("run b b", definition("/b"))).toEqual([]);
  expect(movesTo("run b b", movedDefinition("/restored", "/b"))).toEqual([]);
});

test.each([
  ["", { "/a": { is: "left", latest: "/new/a" } }],
  ["<serial>berth-vdc</serial>", {}],
])("a disk is followed to another target, unless `berth attach` has added it: %j", (serial, expected) => {
  const xml = definition("/new/a").replace("vda", "vdc").replace("</disk>", `${serial}$&`);
  const disks = [disk("/new/a", { target: "vdc" })];
  const next = { xml, disks, isOpened: () => true, promised: () => promising("/new/a") };
  expect(diskVersions(onDisk({ disks: [disk("/a")] }), next)).toEqual(expected);
});

const file = (modifiedMs: number, bytes = 1) => ({
  ...present(`${modifiedMs} ${bytes}`),
  stamp: { bytes, modifiedMs },
});
const device = (id: string) => ({ ...present(id), ids: [id, "device"] });
const [unmounted, deleted] = [
  { ...missing, mount: "/" },
  { ...missing, mount: "/nas" },
];

interface Start {
  readonly extension?: RecordExtension;
  readonly digests?: readonly string[];
  readonly xml?: string;
  readonly stated?: string;
  /** The author of the record. @default this host */
  readonly host?: string;
}

/** The guest last wrote to /last, and is to start on /next. */
function startOn(next: FoundDisk, last: FoundDisk, start: Start) {
  const { extension, digests = [], xml, stated = "/next", host = "h2" } = start;
  const record = onDisk({
    host,
    disks: [disk("/last", { backing: ["/base"] })],
    extension: { mounts: { "/last": "/nas" }, ...extension },
  });
  const { world, check, finish } = startingHost(record);
  world.files
    .set("/next", { ...next, ids: [...next.ids, "next"] })
    .set("/last", { mount: "/nas", ...last, ids: last.ids.slice(1) });
  world.promisedDisks = promising(stated);
  for (const [index, digest] of digests.entries()) world.digests.set(["/next", "/last"][index] as string, digest);
  return finish(check.checkChain("db1", xml ?? definition("/next"))).obstacle ?? "";
}

const denied: FoundDisk = { ...present("x"), status: { is: "denied" } };
const stopped = { extension: { sizes: { "/last": size(5_500) } } };
const snapshotted = { extension: { bases: [{ path: "/base", shared: false, ids: [], isWritten: true as const }] } };
const otherDevice = definition("/next").replace("</disk>", "<serial>berth-vda</serial>$&");

test.each<[string, FoundDisk, FoundDisk, Start, RegExp]>([
  ["made after the last write", file(6_000), file(5_500), {}, /^$/],
  ["with the time of its original", file(5_500), file(5_500), {}, /^$/],
  ["with the whole seconds of that time", file(5_000), file(5_500), {}, /^$/],
  ["made before the last write", file(5_100), file(5_500), { digests: ["x", "y"] }, /is outdated.*\/last/],
  ["on a server whose clock is behind", file(4_000), file(5_500), { digests: ["x", "x"] }, /^$/],
  ["that an operator has chosen with virsh", file(4_000), file(5_500), { stated: "/last" }, /^$/],
  ["that a restore has made", file(4_000), file(5_500), { xml: movedDefinition("/next", "/last") }, /^$/],
  ["at the target of an earlier restore", file(4_000), file(5_500), { xml: movedDefinition("/next", "/old") }, /outd/],
  ["that is another device with the same target", file(4_000), file(5_500), { xml: otherDevice }, /^$/],
  ["of the image below a snapshot", file(6_000, 2), file(5_500), snapshotted, /the snapshot overlay \/last/],
  ["of a snapshot's overlay", file(5_500), file(5_500), snapshotted, /^$/],
  ["that is a device", device("x"), file(5_500), {}, /^$/],
  ["that the agent may not examine", denied, file(5_500), {}, /cannot examine both/],
  ["that does not respond", silent, file(5_500), {}, /cannot examine both/],
  ["whose original the agent may not examine", file(6_000), denied, {}, /cannot examine both/],
  ["that cannot be examined, whose original is unmounted", denied, unmounted, stopped, /storage is missing/],
  ["that cannot be examined, whose original was deleted", denied, deleted, stopped, /which is gone/],
  ["whose original was deleted, after a failure", file(6_000), deleted, {}, /which is gone/],
  ["made in time, whose original was deleted", file(6_000), deleted, stopped, /^$/],
  ["of a device", file(4_000), device("x"), {}, /^$/],
  ["made too early, whose original was deleted", file(4_000), deleted, stopped, /is outdated/],
  ["made in time, whose original is unmounted", file(6_000), unmounted, stopped, /^$/],
  ["whose original is unmounted, after a failure", file(6_000), unmounted, {}, /storage is missing/],
])("a guest starts or not on a copy %s", (_, next, last, start, obstacle) => {
  expect(startOn(next, last, start)).toMatch(obstacle);
});

const history = { packed: "x", revertsTo: ["/next"] };
const returning = (is: "left" | "stated") => ({ diskVersions: { "/next": { is, latest: "/last" } } });

test.each<[string, FoundDisk, FoundDisk, Start, RegExp]>([
  ["as it was left", file(1), file(2), { digests: ["x", "y"] }, /is outdated/],
  ["copied back with its time", file(2), file(2), {}, /^$/],
  ["copied back", file(3), file(2), { digests: ["x", "x"] }, /^$/],
  ["only touched", file(3), file(2), { digests: ["x", "y"] }, /other content/],
  ["touched, while the copy has grown", file(3), file(2, 2), { digests: ["x", "x"] }, /other content/],
  ["not hashed yet", file(3), file(2), { digests: ["x"] }, /still being compared/],
  ["that is a device", device("x"), file(2), {}, /may be outdated/],
  ["that the agent may not examine", denied, file(2), {}, /may be outdated/],
  ["whose copy does not respond", file(1), silent, {}, /storage is missing/],
  ["whose copy is unmounted", file(1), unmounted, {}, /storage is missing/],
  ["whose copy was deleted, after a failure", file(1), deleted, {}, /which is gone/],
  ["whose copy was local to another host", file(1), deleted, { host: "h1" }, /storage is missing/],
  ["whose copy was shared, and deleted", file(1), { ...deleted, shared: true }, { host: "h1" }, /which is gone/],
  [
    "that equals a file under the copy's unmounted share",
    file(1),
    { ...file(1), mount: "/" },
    {},
    /storage is missing/,
  ],
  ["beside the copy", file(1), file(2), { xml: definition("/last", "/next") }, /^$/],
  ["that policy has always named", file(1), file(2, 2), { extension: returning("stated") }, /is outdated/],
  ["by a revert", file(1), file(2, 2), { extension: { ...returning("stated"), history } }, /^$/],
  [
    "that has a snapshot, by a rollback",
    file(1),
    file(2, 2),
    { extension: { ...returning("left"), history } },
    /is outdated/,
  ],
  ["by the undoing of a restore", file(1), file(2, 2), { xml: movedDefinition("/next", "/restored") }, /is outdated/],
])("a guest returns or not to an original %s", (_, next, last, start, obstacle) => {
  expect(startOn(next, last, { extension: returning("left"), ...start })).toMatch(obstacle);
});

test("an outdated original is neither attached nor changed by a command", () => {
  const record = onDisk({ host: "h2", extension: returning("left") });
  const { world, check, finish } = startingHost(record);
  world.files.set("/next", file(1)).set("/last", file(2, 2));
  const device = "<disk type='file'><source file='/next'/><target dev='vdb'/></disk>";
  expect(finish(check.addedDiskObstacle("db1", device))?.why).toContain("is outdated");
  expect(finish(check.commandObstacle("db1", definition("/next"), "change"))).toContain("is outdated");
});

test.each([
  [true, /is outdated.*`berth accept-data db1` on/],
  [false, /^$/],
])("only a permission without `--overlay` starts a guest on an outdated image: %s", (usesOverlay, refusal) => {
  const { world, check, finish } = startingHost(onDisk({ host: "h2", extension: returning("left") }));
  world.files.set("/next", file(1)).set("/last", file(2, 2));
  check.accept("db1", "ann", usesOverlay);
  let why = "";
  try {
    check.enforce("db1", finish(check.checkChain("db1", definition("/next"))));
  } catch (error) {
    why = String(error);
  }
  expect(why).toMatch(refusal);
});

/** A disk is `TARGET=PATH` or `TARGET=PATH#SERIAL`. */
function withDisks(list: string) {
  const parts = list.split(" ").map((each) => each.split(/[=#]/) as [string, string, string?]);
  const devices = parts.map(
    ([target, path, serial]) =>
      `<disk type='file'><source file='${path}'/><target dev='${target}'/>${serial ? `<serial>${serial}</serial>` : ""}</disk>`,
  );
  const disks = parts.map(([target, path]) => disk(path, { target }));
  return { xml: `<domain><devices>${devices.join("")}</devices></domain>`, disks };
}

test.each([
  ["another target and name", "vda=/a vdb=/b", "vda=/a vdc=/x", "/x /b"],
  ["another bus and name", "vda=/a vdb=/b", "vdb=/b sda=/x", "/x /a"],
  ["two of them", "vda=/a vdb=/b vdc=/c", "vda=/a sda=/x sdb=/y", "/x /b /c, /y /b /c"],
  ["swapped targets", "vda=/a vdb=/b", "vda=/new/b vdb=/new/a", "/new/a /a /b, /new/b /b /a"],
  ["the target of a disk that stays", "vda=/a vdb=/b", "vda=/b vdb=/x", "/x /a"],
  ["the target of a disk that goes", "vda=/a vdb=/b vdc=/c", "vda=/a vdb=/x", "/x /b /c"],
  ["another disk's move at the same time", "vda=/a vdb=/b", "vda=/y vdc=/x", "/x /b /a, /y /a /b"],
  ["a blank disk at its former target", "vda=/a vdb=/b", "vda=/a vdb=/x vdc=/y", "/x /b, /y /b"],
  ["the same serial number", "vda=/a vdb=/b#1 vdc=/c#2", "vda=/a vdd=/x#2 vde=/y#1", "/x /c, /y /b"],
  ["another serial number", "vda=/a vdb=/b#1", "vda=/a vdc=/x", ""],
  ["no removal", "vda=/a", "vda=/a vdb=/x", ""],
])("a new disk with %s is compared with each image that it may be a copy of", (_, before, after, expected) => {
  const { xml, disks } = withDisks(after);
  const versions = versionsAtStart(onDisk(withDisks(before)), xml, disks);
  // The same must hold once the home has recorded the new definition.
  const unopened = disks.map(({ source }) => source.place).filter((place) => !before.includes(`=${place}`));
  const atHome = versionsAtStart(onDisk({ xml, disks, extension: { unopened, diskVersions: versions } }), xml, disks);
  const lines = Object.entries(versions).map(([place, version]) =>
    [place, ...originalsOf(version).map(({ latest }) => latest)].join(" "),
  );
  expect([lines.sort().join(", "), atHome]).toEqual([expected, versions]);
});

test.each([
  ["newer than both", file(7_000, 3), [], /^$/],
  ["older than one", file(4_000, 3), [], /may be an outdated copy.*\/busy/],
  ["as old and as long as the idle one", file(2_500, 1), [], /^$/],
  ["older than one, and with the content of the other", file(4_000, 1), ["x", "x"], /^$/],
  [
    "older than one, and with other content than the other",
    file(4_000, 1),
    ["x", "y"],
    /may be an outdated copy.*\/busy/,
  ],
])("a guest that leaves two images starts or not on a disk that is %s", (_, copy, digests, obstacle) => {
  const { world, check, finish } = startingHost(onDisk({ host: "h2", ...withDisks("vda=/idle vdb=/busy") }));
  world.files.set("/next", { ...copy, ids: ["next"] });
  world.files.set("/idle", { ...file(2_500, 1), ids: ["idle"] }).set("/busy", { ...file(5_500, 2), ids: ["busy"] });
  for (const [index, digest] of digests.entries()) world.digests.set(["/next", "/idle"][index] as string, digest);
  world.promisedDisks = promising("/next");
  expect(finish(check.checkChain("db1", definition("/next"))).obstacle ?? "").toMatch(obstacle);
});

test.each([
  ["its target", "vda=/x vdb=/y"],
  ["no name or target", "sda=/x sdb=/y"],
])("an outdated copy that has %s does not pass as a second copy of an idle disk", (_, disks) => {
  const { world, check, finish } = startingHost(onDisk({ host: "h2", ...withDisks("vda=/idle vdb=/busy") }));
  for (const path of ["/idle", "/x", "/y"]) world.files.set(path, { ...file(2_500), ids: [path] });
  world.files.set("/busy", { ...file(5_500), ids: ["busy"] });
  for (const path of ["/idle", "/x", "/y", "/busy"]) world.digests.set(path, path === "/busy" ? "written" : "blank");
  world.promisedDisks = promising("/x", "/y");
  const obstacle = () => finish(check.checkChain("db1", withDisks(disks).xml)).obstacle;
  expect(obstacle()).toMatch(/\/y .*outdated.*\/busy/);
  world.files.set("/y", { ...file(5_500), ids: ["/y"] });
  expect(obstacle()).toBeUndefined();
});

test("two exact copies may swap their targets", () => {
  const { world, check, finish } = startingHost(onDisk({ host: "h2", ...withDisks("vda=/idle vdb=/busy") }));
  for (const path of ["/idle", "/x"]) world.files.set(path, { ...file(2_500), ids: [path] });
  for (const path of ["/busy", "/y"]) world.files.set(path, { ...file(5_500), ids: [path] });
  world.promisedDisks = promising("/x", "/y");
  const obstacle = () => finish(check.checkChain("db1", withDisks("vda=/y vdb=/x").xml)).obstacle;
  expect(obstacle()).toBeUndefined();
  world.files.set("/y", { ...file(4_000), ids: ["/y"] });
  expect(obstacle()).toContain("outdated");
});

test("the record remembers an image that the guest has left for one with another name and target", () => {
  const next = { ...withDisks("vda=/a vdc=/x"), isOpened: () => true, promised: () => promising("/a", "/x") };
  expect(diskVersions(onDisk(withDisks("vda=/a vdb=/b")), next)).toEqual({ "/b": { is: "left", latest: "/x" } });
});

test("a move is pending for each image that the next definition lacks", () => {
  const moves = pendingMoves(onDisk(withDisks("vda=/a vdb=/b")), withDisks("vdc=/x").xml);
  expect(moves.map(({ latest }) => latest)).toEqual(["/a", "/b"]);
});

test("no remedy detaches a disk that replaces another", () => {
  const extension = returning("left");
  const { world, check, finish } = startingHost(onDisk({ host: "h2", ...withDisks("vda=/a vdc=/last"), extension }));
  world.files.set("/a", file(3)).set("/next", file(1)).set("/last", file(2, 2));
  world.promisedDisks = promising("/a", "/next");
  const { obstacle, remedy } = finish(check.checkChain("db1", withDisks("vda=/a vdb=/next").xml));
  expect([obstacle, remedy]).toEqual([expect.stringContaining("is outdated"), undefined]);
});

const claim = { owner: "h2", inc: 1, epoch: 1, runId: "" };

test.each([
  ["runs", { claim }, file(4_000), /is outdated.*accept-data/],
  ["runs, and has not written since the copy", { claim }, file(6_000), /^$/],
  ["has lost its host, and left an equal image", { claim, isOwnerLate: true as const }, file(4_000), /^$/],
])("the forecast judges the copy to which policy moves a guest that %s", (_, view, copy, obstacle) => {
  const record = onDisk({ host: "h2", epoch: 1, xml: definition("/next"), disks: [disk("/last", { ids: ["last"] })] });
  const { world, check, finish } = startingHost(record);
  world.files.set("/next", copy).set("/last", { ...file(5_500), ids: ["last"] });
  world.digests.set("/next", "x").set("/last", "x");
  world.promisedDisks = promising("/next");
  world.views.set("db1", view);
  expect(finish(check.dataObstacles(["db1"])).get("db1")?.why ?? "").toMatch(obstacle);
});
