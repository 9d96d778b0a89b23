import { expect, test } from "vitest";
import { addedDiskObstacle, withheldDiskObstacle } from "../../src/start/added-disks.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { disksOf } from "../../src/written-disks.ts";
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
  readonly off?: "wanted";
  /** The guest once ran on /former, an overlay of /b, which was last written at this time. /b has the time 1. */
  readonly formerMs?: number;
  readonly formerDisks?: readonly string[];
  /** The probe of /former that gets no answer. */
  readonly silent?: "status" | "header";
  /** The target of the link /b. */
  readonly real?: string;
}

const xml = definition("/a", "/b").replaceAll("<source", "<driver type='qcow2'/>$&");

/** web runs on /a, and has /b only in its definition. Every image has the world's faults. */
function judge({ overlays = [], isCut = false, others = [], planned = ["/a", "/b"], ...world }: World) {
  const { off, formerMs, real, silent, formerDisks = ["/b", "/former"] } = world;
  const record = guest(
    "web",
    "a.1",
    { ...(off && { off }), ...(formerMs !== undefined && { formerDisks }) },
    { xml, disks: [disk("/a")] },
  );
  const found = { status: { is: "present" }, inode: 1 };
  const ports = {
    ...plainPolicy,
    self: "h1",
    wantedState: (name: string) => (name === "template" ? "down" : "running"),
    records: storeOf([record, ...others]),
    promisedDisks: () => ({ now: { places: planned }, planned }),
    inspectDisks: (sources: readonly { place: string }[]) =>
      immediately(() =>
        sources.map(({ place }) => ({
          ...found,
          path: place,
          stamp: { bytes: 9, modifiedMs: place === "/former" ? formerMs : 1 },
          ...(place === "/former" && silent === "status" && { status: { is: "unknown" }, stamp: undefined }),
        })),
      ),
    realPath: (path: string) => immediately(() => (path === "/b" ? real : path)),
    backingChain: (path: string) =>
      immediately(() => (path !== "/former" ? ["/below"] : silent ? undefined : ["/between", "/b"])),
    newerOverlays: () => immediately(() => overlays ?? undefined),
    readImage: () => immediately(() => ({ is: "read", ...(isCut && { shortfall: { neededBytes: 99 } }) })),
  } as never;
  const { finish } = startingHost();
  return {
    added: finish(addedDiskObstacle(ports, "web", xml)),
    forecast: finish(withheldDiskObstacle(ports, record, disksOf(xml))),
  };
}

const builtOn = (base: string) => [
  guest("copy", "b.1", {}, { disks: [disk("/c", { backing: [base], shared: true })] }),
];

const writing = (path: string, extension = {}, name = "db") => [guest(name, "c.1", extension, { disks: [disk(path)] })];

test.each<[World, string]>([
  [{ real: "/t", others: writing("/t") }, "its disk /b is a link to /t"],
  [{ others: writing("/below", { off: "wanted" }) }, "to which db writes"],
  [{ others: writing("/below") }, "its disk /b is an overlay on /below, to which db writes"],
  [{ overlays: ["/top"] }, "its disk /b is the base of the overlay /top"],
  [{ formerMs: 1 }, "its disk /b is the base of the overlay /former"],
  [{ real: "/t", others: builtOn("/t") }, "its disk /t is a backing image of copy"],
  [{ isCut: true }, "its disk /b is incomplete"],
  [{ others: builtOn("/b") }, "its disk /b is a backing image of copy"],
])("a running guest neither gets a disk that a start would refuse, nor is forecast to start: %#", (world, why) => {
  const expected = expect.objectContaining({ why: expect.stringContaining(why), isUnknown: false });
  expect(judge(world)).toEqual({ added: expected, forecast: expected });
});

test("a sound disk is attached, whatever is built on those that the guest has", () => {
  expect(judge({ others: builtOn("/a") })).toEqual({ added: undefined, forecast: undefined });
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
  "a former disk waits while the %s of a possible overlay is unknown",
  (silent) => {
    const why = "the storage of its disk /former does not respond";
    expect(judge({ formerMs: 1, silent }).added).toEqual({ why, isUnknown: true });
    expect(judge({ formerMs: 1, silent, formerDisks: ["/former"] }).added).toBeUndefined();
  },
);

test.each<World>([{ planned: ["/a"] }, { off: "wanted" }])("the forecast leaves the disk to the start: %j", (world) => {
  expect(judge({ ...world, isCut: true }).forecast).toBeUndefined();
});
