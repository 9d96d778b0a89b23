import { expect, test } from "vitest";
import { addedDiskObstacle, foreignDisk, withheldDisk } from "../../src/start/added-disks.ts";
import { baseOfAnother } from "../../src/start/base-of-another.ts";
import { overlaysOf } from "../../src/start/chain-check.ts";
import { aliasesOf } from "../../src/start/new-disks.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { plainPolicy, storeOf } from "../identity/fixed-ports.ts";
import { guest } from "../identity/identity-host.ts";
import { disk } from "./fixtures.ts";
import { definition, startingHost } from "./starting-host.ts";

interface World {
  /** Null if the storage does not respond. */
  readonly overlays?: readonly string[] | null;
  readonly isCut?: boolean;
  readonly others?: readonly StoredRecord[];
  readonly planned?: readonly string[];
  /** The guest once ran on /former, an overlay of /b, which was last written at this time. /b has the time 1. */
  readonly formerMs?: number;
  readonly formerDisks?: readonly string[];
  /** /former is missing from this mount. It was on /nas. */
  readonly missingFrom?: string;
  /** The probe of /former that gets no answer. */
  readonly silent?: "status" | "header";
  /** The target of the link /b, or null if it cannot be resolved. */
  readonly real?: string | null;
  /** The status of /b. */
  readonly status?: "unknown" | "denied";
  /** The format of /b, if its header cannot be read. */
  readonly unreadable?: "qcow2" | "raw";
  /** The name that the header of /former has for /b. */
  readonly named?: string;
  /** The guest's home has recorded /b, with which it has never run. */
  readonly isUnopened?: true;
  readonly isOff?: true;
  /** The time that /a had when the guest last stopped. */
  readonly stoppedMs?: number;
}

const xml = definition("/a", "/b").replaceAll("<source", "<driver type='qcow2'/>$&");

/** /alias is /b, and /twin has its inode number on another file system. */
const fileAt = (path: string) => ({
  device: path === "/twin" ? "2" : "1",
  inode: ["/alias", "/twin"].includes(path) ? "/b" : path,
});

/** web runs on /a, and has /b only in its definition. Every image has the world's faults. */
function worldOf({ overlays = [], isCut = false, others = [], planned = ["/a", "/b"], ...world }: World) {
  const { formerMs, real, silent, formerDisks = ["/b", "/former"] } = world;
  const { status, unreadable, named = "/b", isUnopened } = world;
  const record = guest(
    "web",
    "a.1",
    {
      ...(formerMs !== undefined && { formerDisks, mounts: { "/former": "/nas" } }),
      ...(isUnopened && { unopened: ["/b"] }),
      ...(world.isOff && { off: "wanted" }),
      ...(world.stoppedMs !== undefined && {
        sizes: { "/a": { format: "qcow2", virtualBytes: 9, fileBytes: 9, stoppedMs: world.stoppedMs } },
      }),
    },
    { xml, disks: [disk("/a"), ...(isUnopened ? [disk("/b", { target: "vdb" })] : [])] },
  );
  const ports = {
    ...plainPolicy,
    self: "h1",
    wantedState: (name: string) => (name === "template" ? "down" : "running"),
    records: storeOf([record, ...others]),
    promisedDisks: () => ({ now: { places: planned }, planned }),
    inspectDisks: (sources: readonly { place: string }[]) =>
      immediately(() =>
        sources.map(({ place }) => ({
          ...fileAt(place),
          ids: [],
          status: { is: (place === "/b" && status) || "present", why: "no response" },
          path: place,
          stamp: { bytes: 9, modifiedMs: place === "/former" ? (formerMs ?? 1) : 1 },
          ...(place === "/former" &&
            world.missingFrom && { status: { is: "missing" }, mount: world.missingFrom, stamp: undefined }),
          ...(place === "/former" && silent === "status" && { status: { is: "unknown" }, stamp: undefined }),
        })),
      ),
    realPath: (path: string) => immediately(() => (path !== "/b" || real === undefined ? path : (real ?? undefined))),
    backingChain: (path: string) =>
      immediately(() => {
        if (path === "/former") return silent ? undefined : ["/between", named];
        return unreadable ? undefined : ["/below"];
      }),
    newerOverlays: () => immediately(() => overlays ?? undefined),
    readImage: () => immediately(() => ({ is: "read", ...(isCut && { shortfall: { neededBytes: 99 } }) })),
  } as never;
  return { ports, record, finish: startingHost().finish };
}

function judge(world: World) {
  const { ports, record, finish } = worldOf(world);
  const { unreadable } = world;
  return {
    added: finish(addedDiskObstacle(ports, "web", unreadable === "raw" ? xml.replaceAll("qcow2", "raw") : xml)),
    start: finish(overlaysOf(ports, record, "/b", new Set())),
    forecast: finish(withheldDisk(ports, record, xml)),
  };
}

const builtOn = (base: string) => [
  guest(
    "copy",
    "b.1",
    { bases: [{ path: base, shared: true, ids: [], inode: fileAt(base).inode }] },
    { disks: [disk("/c", { backing: [base], shared: true })] },
  ),
];

const writing = (path: string, extension = {}, name = "db") => [
  guest(name, "c.1", extension, { disks: [disk(path, { inode: fileAt(path).inode })] }),
];

test.each<[World, string]>([
  [{ real: "/t", others: writing("/t") }, "its disk /b is the same image as /t"],
  [{ others: writing("/alias") }, "its disk /b is the same image as /alias"],
  [{ others: builtOn("/alias") }, "its disk /alias is a backing image of copy"],
  [{ formerMs: 1, named: "/alias" }, "its disk /b is the base of the overlay /former"],
  [{ others: writing("/below", { off: "wanted" }) }, "to which db writes"],
  [{ others: writing("/below") }, "its disk /b is an overlay on /below, to which db writes"],
  [{ overlays: ["/top"] }, "its disk /b is the base of the overlay /top"],
  [{ formerMs: 1 }, "its disk /b is the base of the overlay /former"],
  [{ real: "/t", others: builtOn("/t") }, "its disk /t is a backing image of copy"],
  [{ isCut: true }, "its disk /b is incomplete"],
  [{ real: "/a" }, "its disk /b is already an image of its disk vda"],
  [{ others: [guest("db", "c.1", { formerBases: { "/former": ["/b"] } })] }, "base of /former, a former disk of db"],
  [{ others: builtOn("/b") }, "its disk /b is a backing image of copy"],
])("a running guest neither gets a disk that a start would refuse, nor is forecast to start: %#", (world, why) => {
  expect(judge(world)).toMatchObject({
    added: { why: expect.stringContaining(why), isUnknown: false },
    forecast: { why: expect.stringContaining(why), remedy: expect.stringContaining("berth detach web --disk vdb") },
  });
});

test("a sound disk is attached, whatever is built on those that the guest has", () => {
  expect(judge({ others: builtOn("/a") })).toEqual({ added: undefined, start: [], forecast: undefined });
});

test("an inode number of another file system is no evidence", () => {
  expect(judge({ others: [...builtOn("/twin"), ...writing("/twin")] }).added).toBeUndefined();
});

test("a disk is still new after the guest's home has recorded it", () => {
  expect(judge({ formerMs: 1, isUnopened: true }).start).toEqual(["/former"]);
  expect(judge({ others: writing("/alias"), isUnopened: true }).added?.why).toContain("the same image as /alias");
});

test.each<[World, string]>([
  [{ real: null }, "the storage of its disk /b does not respond"],
  [{ status: "unknown" }, "its disk /b cannot be checked: no response"],
  [{ status: "denied" }, "its disk /b cannot be checked: the agent may not read its directory"],
  [{ unreadable: "qcow2" }, "its disk /b cannot be checked: the agent cannot read its header"],
])("a running guest waits for a disk that cannot be examined: %j", (world, why) => {
  expect(judge(world)).toMatchObject({ added: { why, isUnknown: true } });
});

test("a raw disk needs no header", () => {
  expect(judge({ unreadable: "raw" }).added).toBeUndefined();
});

test("a base is attached once a former overlay has been merged into it", () => {
  expect(judge({ formerMs: 0 }).added).toBeUndefined();
});

test("an overlay on a template that is off is attached", () => {
  expect(judge({ others: writing("/below", { off: "wanted" }, "template") }).added).toBeUndefined();
});

test("a disk waits while its storage does not respond", () => {
  expect(judge({ overlays: null }).added).toMatchObject({ isUnknown: true });
});

test.each(["status", "header"] as const)(
  "a disk waits while the %s of a possible overlay is unknown, but a start only for a former disk",
  (silent) => {
    const why = "the storage of its disk /former does not respond";
    const added = { why, isUnknown: true };
    expect(judge({ formerMs: 1, silent })).toMatchObject({ added, start: { unreadable: "/former" } });
    expect(judge({ formerMs: 1, silent, formerDisks: ["/former"] })).toMatchObject({ added, start: [] });
  },
);

test("a former disk waits while a possible overlay is missing from an empty mount point, but not once it is deleted", () => {
  expect(judge({ formerMs: 1, missingFrom: "/" })).toMatchObject({
    added: { isUnknown: true },
    start: { unreadable: "/former" },
  });
  expect(judge({ formerMs: 1, missingFrom: "/nas" })).toMatchObject({ added: undefined, start: [] });
  expect(judge({ formerMs: 1, missingFrom: "/", formerDisks: ["/former"] }).added).toBeUndefined();
});

test("another guest's lost storage keeps no guest from a disk", () => {
  const others = [guest("db", "c.1", { formerDisks: ["/b", "/former"] })];
  expect(judge({ others, silent: "status" })).toMatchObject({ added: undefined, start: [] });
});

test.each<World>([{ silent: "status" }, { missingFrom: "/" }])(
  "a base waits for the storage of the overlay that another guest has left on it: %j",
  (world) => {
    const left = { formerDisks: ["/former"], formerBases: { "/former": ["/b"] }, mounts: { "/former": "/nas" } };
    const { added } = judge({ ...world, others: [guest("db", "c.1", left)] });
    expect(added).toEqual({ why: "the storage of its disk /former does not respond", isUnknown: true });
  },
);

test.each<[string, string, object, boolean]>([
  ["fails over to a link that was pointed elsewhere", "old", {}, true],
  ["is off, and its home has recorded that link", "/b", { off: "stopped" }, true],
  ["fails over to its own file, to which another's link points", "/b", {}, false],
])("a guest is kept from another's disk or not if it %s", (_, inode, extension, isRefused) => {
  const { ports, finish } = worldOf({
    others: [...writing("/alias"), guest("app", "d.1", extension, { disks: [disk("/b", { inode })] })],
  });
  expect(finish(baseOfAnother(ports, "app", definition("/b")))?.why ?? "").toMatch(isRefused ? /same image as/ : /^$/);
});

test.each<[World, boolean]>([
  [{ formerMs: 2 }, true],
  [{ formerMs: 0 }, false],
  [{ formerMs: 0, stoppedMs: 1 }, false],
  [{ formerMs: 0, stoppedMs: 0 }, true],
  [{ missingFrom: "/" }, false],
])("a template stays off for another guest's former disk only while that is intact: %j", (world, isRefused) => {
  const left = { formerBases: { "/former": ["/a"] }, mounts: { "/former": "/nas" } };
  const { ports, finish } = worldOf({ ...world, isOff: true, others: [guest("db", "c.1", left)] });
  expect(finish(baseOfAnother(ports, "web", definition("/a")))).toEqual(
    isRefused ? { why: expect.stringContaining("a former disk of db") } : undefined,
  );
});

test("no guest gets the base of another's former disk merely because that base has a later time", () => {
  const { added } = judge({ formerMs: 0, others: [guest("db", "c.1", { formerBases: { "/former": ["/b"] } })] });
  expect(added?.why).toContain("a former disk of db");
});

test.each<[string, object, string, boolean]>([
  ["the file itself, and the other guest is off", { off: "stopped" }, "/b", false],
  ["the file itself, and the other guest runs", {}, "/b", true],
  ["a hard link", { off: "stopped" }, "/alias", true],
])(
  "a stopped guest keeps a disk that another has by a second path, or not, if it names %s",
  (_, other, real, isRefused) => {
    const own = guest("app", "d.1", { off: "stopped" }, { disks: [disk("/b", { inode: "/b" })] });
    const { ports, finish } = worldOf({ others: [...writing("/alias", other), own] });
    const linked = {
      ...(ports as object),
      realPath: (path: string) => immediately(() => (path === "/alias" ? real : path)),
    };
    for (const writes of [true, false])
      expect(finish(foreignDisk(linked as never, "app", definition("/b"), writes)) !== undefined).toBe(isRefused);
  },
);

test("a record under the guest's former name is not another guest's", () => {
  const renamed = guest("old", "a.1", {}, { disks: [disk("/alias", { inode: "/b" })] });
  expect(judge({ others: [renamed] }).added).toBeUndefined();
});

test.each<[string, World, RegExp, RegExp]>([
  ["its own disks", {}, /^$/, /^$/],
  ["another guest's disk", { others: writing("/b") }, /is a disk of db/, /^$/],
  ["a template that it has run on", { others: builtOn("/a") }, /backing image of copy/, /^$/],
  ["a withheld disk", { others: writing("/alias") }, /berth detach/, /berth detach/],
])("a command may change or copy the disks of a stopped guest, or not: %s", (_, world, change, copy) => {
  const { ports, finish } = worldOf({ ...world, isOff: true });
  expect(finish(foreignDisk(ports, "web", xml, true)) ?? "").toMatch(change);
  expect(finish(foreignDisk(ports, "web", xml, false)) ?? "").toMatch(copy);
});

test("a disk that policy has withdrawn is not withheld", () => {
  expect(judge({ planned: ["/a"], isCut: true }).forecast).toBeUndefined();
});

test.each([
  [true, ["/b", "/again"]],
  [false, ["/b"]],
  [undefined, { unreadable: "/again" }],
])("a file with the same inode on a second mount is judged by the probe: %s", (answer, aliases) => {
  const found = ({ place }: { place: string }) => ({ shared: true, ids: [], path: place, device: place, inode: "7" });
  const ports = {
    records: { pathsWithInode: () => ["/again"] },
    realPath: (path: string) => immediately(() => path),
    inspectDisks: (sources: readonly { place: string }[]) => immediately(() => sources.map(found)),
    isSameEntry: () => immediately(() => answer),
  };
  expect(startingHost().finish(aliasesOf(ports as never, undefined, "/b"))).toEqual(aliases);
});
