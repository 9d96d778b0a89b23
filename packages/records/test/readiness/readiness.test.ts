import type { GuestView, HostEvent, StartObstacle } from "@berth/claims";
import { describe, expect, it } from "vitest";
import { Readiness } from "../../src/readiness/readiness.ts";
import { sleep } from "../../src/task.ts";
import { disk, record } from "../start/fixtures.ts";
import { startingHost } from "../start/starting-host.ts";

/** The readiness of h2, after the first check of guests that h1 owns. A check takes `world.checkMs`. */
function readyHost(guests = ["db1", "web"], lacking: readonly string[] = []) {
  const host = startingHost();
  const world = {
    guests,
    obstacles: new Map<string, StartObstacle>(lacking.map((guest) => [guest, noBridge(guest)])),
    owners: new Map<string, string>(),
    active: [] as string[],
    peers: ["h1"],
    responds: true,
    checkMs: 0,
  };
  const [fed, published, checks] = [[] as HostEvent[], [] as (readonly StartObstacle[])[], [] as string[]];
  const readiness = new Readiness({
    ...host.timers,
    self: "h2",
    startCheck: host.check,
    guest: (guest) => ({ claim: { owner: world.owners.get(guest) ?? "h1" } }) as GuestView,
    handle: (event) => fed.push(event),
    candidates: () => world.guests,
    activeGuests: () => new Set(world.active),
    connectedPeers: () => new Set(world.peers),
    maxNoticeLength: 1_000,
    publish: (obstacles) => published.push(obstacles),
    check: {
      *run(checked, report) {
        checks.push(`${checked} at ${host.timers.nowMs() - beganMs}`);
        const verdicts = new Map(world.responds ? checked.map((guest) => [guest, world.obstacles.get(guest)]) : []);
        if (world.checkMs > 0) yield* sleep(host.timers, world.checkMs);
        report(checked, verdicts);
      },
    },
  });
  const beganMs = 1_000_000;
  host.advance(beganMs);
  readiness.onGuestsChanged();
  host.advance(0);
  checks.length = 0;
  /** Returns the checks since the last call. */
  const checksWithin = (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      readiness.tick();
      host.advance(1_000);
    }
    return checks.splice(0);
  };
  return { ...host, starting: host.world, world, readiness, fed, published, checksWithin };
}

const noBridge = (guest: string): StartObstacle => ({ guest, why: "no bridge" });
const unchecked = (guest: string): StartObstacle => ({ guest, why: "not checked yet", kind: "unchecked" });

describe("the report", () => {
  it("blocks a new guest until its first check, and goes to the peers and the protocol", () => {
    const { published, fed } = readyHost(["db1", "web"], ["db1"]);
    expect(published).toEqual([[unchecked("db1"), unchecked("web")], [noBridge("db1")]]);
    expect(fed.filter(({ kind }) => kind === "readiness")).toEqual(
      published.map((obstacles) => ({ kind: "readiness", host: "h2", obstacles })),
    );
  });

  it("is repeated only when a reason or its kind changes", () => {
    const { published, world, readiness, checksWithin } = readyHost(["db1"], ["db1"]);
    published.length = 0;
    const changes = [
      { ...noBridge("db1"), kind: "unknown" },
      { guest: "db1", why: "other", kind: "unknown" },
    ] as const;
    for (const obstacle of [noBridge("db1"), ...changes]) {
      world.obstacles.set("db1", obstacle);
      readiness.onGuestsChanged();
      checksWithin(10);
    }
    expect(published).toEqual(changes.map((obstacle) => [obstacle]));
  });

  it("drops a guest that leaves policy, even during its check", () => {
    const { published, world, readiness, checksWithin, advance } = readyHost(["db1", "web"], ["db1"]);
    world.checkMs = 500;
    readiness.request(["db1"], 0);
    advance(1);
    world.guests = ["web"];
    readiness.onGuestsChanged();
    readiness.request(["db1"]);
    expect([checksWithin(20), published.at(-1)]).toEqual([["db1 at 0"], []]);
  });

  it("is shortened for the peers, but not for the protocol", () => {
    const { published, world, readiness, finish, fed } = readyHost(["db1"]);
    world.obstacles.set("db1", { guest: "db1", why: "x".repeat(1_000) });
    finish(readiness.refresh("db1"));
    expect(published.at(-1)?.[0]?.why).toHaveLength(300);
    expect(fed.at(-1)).toMatchObject({ obstacles: [world.obstacles.get("db1")] });
  });

  it.each([
    [undefined, "no bridge"],
    ["unknown", "no bridge"],
    ["local-data", "store lost"],
  ] as const)("prefers a lost store only to an obstacle that a migration overcomes (%s)", (kind, why) => {
    const { readiness, world, finish, published } = readyHost();
    world.obstacles.set("db1", { ...noBridge("db1"), ...(kind && { kind }) });
    finish(readiness.refresh("db1"));
    readiness.onStoreObstacles(["db1", "web", "other"].map((guest) => ({ guest, why: "store lost" })));
    expect(published.at(-1)?.map((each) => each.why)).toEqual([why, "store lost"]);
    expect(readiness.obstacleOn("h2", "db1")?.why).toBe(why);
  });

  it("ends when the agent stops", () => {
    const { readiness, world, published, advance, checksWithin } = readyHost();
    Object.assign(world, { checkMs: 500 }).obstacles.set("db1", noBridge("db1"));
    readiness.request(["db1"], 0);
    advance(1);
    readiness.request(["web"]);
    published.length = 0;
    readiness.stop();
    readiness.onStoreObstacles([noBridge("web")]);
    expect([checksWithin(40), published]).toEqual([["db1 at 0"], []]);
  });
});

describe("the record version that a start would use", () => {
  const heldOf = (fed: HostEvent[]) =>
    fed.splice(0).flatMap((event) => (event.kind === "records-held" ? event.guests : []));
  const none = { guest: "db1", version: { epoch: 0, serial: 0, host: "" } };

  it("is reported to the protocol before a new guest is ready, and then only when it changes", () => {
    const { fed, checksWithin } = readyHost(["db1"]);
    expect(fed.map(({ kind }) => kind)).toEqual(["readiness", "records-held", "readiness"]);
    expect(heldOf(fed)).toEqual([none]);
    checksWithin(40);
    expect(fed).toEqual([]);
  });

  it("is reported when a check begins and when it ends", () => {
    const { fed, starting, world, readiness, advance } = readyHost(["db1"]);
    fed.length = 0;
    world.checkMs = 500;
    readiness.request();
    for (const [serial, ms] of [
      [1, 100],
      [2, 500],
    ] as const) {
      starting.records.set("db1", record({ serial }));
      advance(ms);
      expect(heldOf(fed)).toEqual([{ guest: "db1", version: { epoch: 1, serial, host: "h1" } }]);
    }
  });

  it("comes with the home of a guest that is off, and says whether a disk is local", () => {
    const { fed, starting, readiness, finish } = readyHost(["db1"]);
    fed.length = 0;
    starting.records.set("db1", record({ disks: [disk("/vm/db")], extension: { off: "stopped" } }));
    finish(readiness.refresh("db1"));
    expect(heldOf(fed)).toMatchObject([{ guest: "db1", home: "h1", hasLocalDisk: true }]);
  });

  it("is withdrawn while a waiver lasts, or once the guest is no longer checked", () => {
    const { fed, check, world, readiness, checksWithin } = readyHost(["db1"]);
    const any = { guest: "db1", version: undefined };
    fed.length = 0;
    check.accept("db1", "ann", false);
    checksWithin(631);
    world.guests = [];
    readiness.onGuestsChanged();
    expect(heldOf(fed)).toEqual([any, none, any]);
  });
});

describe("a guest is checked", () => {
  it("when its start fails or its claim lacks a record", () => {
    const { checksWithin, readiness } = readyHost(["db1", "web", "mail"]);
    readiness.onProtocolNote({ code: "ACT_FAILED", guest: "db1" });
    readiness.onProtocolNote({ code: "CLAIMED", guest: "mail" });
    readiness.onProtocolNote({ code: "RECORD_MISSING", guest: "web" });
    expect(checksWithin(1)).toEqual(["db1,web at 100"]);
  });

  it("every 30 s, and less often in a large fleet", () => {
    expect(readyHost().checksWithin(61)).toEqual(["db1,web at 30100", "db1,web at 60100"]);
    const large = readyHost(
      Array.from({ length: 100 }, (_, index) => `${index}`),
      ["7"],
    );
    large.checksWithin(81);
    const later = large.checksWithin(40).map((check) => check.replace(/^0,.*,99/, "all"));
    expect(later).toEqual(["7 at 110100", "all at 120100"]);
  });

  it("immediately when it is added, without postponing the others", () => {
    const { checksWithin, world, readiness } = readyHost(["db1"]);
    checksWithin(10);
    world.guests = ["db1", "web"];
    readiness.onGuestsChanged();
    expect(checksWithin(21)).toEqual(["web at 10000", "db1,web at 30100"]);
  });

  it("every 5 s during the first minute of an obstacle, and while its owner is gone", () => {
    const { checksWithin, world } = readyHost(["db1"], ["db1"]);
    expect(checksWithin(11)).toEqual(["db1 at 100", "db1 at 5100", "db1 at 10100"]);
    checksWithin(40);
    expect(checksWithin(29)).toEqual(["db1 at 55100", "db1 at 60100"]);
    world.peers = [];
    expect(checksWithin(6)).toEqual(["db1 at 80100", "db1 at 85100"]);
  });

  it("every 5 s while the hypervisor does not respond, and keeps its last result", () => {
    const { checksWithin, world, readiness } = readyHost(["db1"]);
    world.responds = false;
    readiness.request();
    expect([checksWithin(6), readiness.obstacleOn("h2", "db1")]).toEqual([["db1 at 100", "db1 at 5100"], undefined]);
    world.responds = true;
    expect(checksWithin(20)).toEqual(["db1 at 10100"]);
  });

  it("when it starts or stops here", () => {
    const { checksWithin, world } = readyHost();
    world.active = ["db1"];
    expect(checksWithin(2)).toEqual(["db1 at 100"]);
    world.active = [];
    expect(checksWithin(2)).toEqual(["db1 at 2100"]);
  });

  it("when its owner is lost, or its store returns", () => {
    const { checksWithin, world, readiness } = readyHost();
    world.owners.set("web", "h3");
    readiness.onPeerDown("h3");
    readiness.onStoreObstacles([noBridge("db1")]);
    expect(checksWithin(1)).toEqual(["web at 0"]);
    readiness.onStoreObstacles([]);
    expect(checksWithin(1)).toEqual(["db1 at 1100"]);
  });

  it("in one batch with other requests, until an urgent request flushes the batch", () => {
    const { checksWithin, readiness, advance } = readyHost();
    readiness.request(["db1"]);
    advance(60);
    readiness.request(["web"]);
    advance(60);
    readiness.request(["db1"]);
    readiness.request(["web"], 0);
    advance(60);
    readiness.request(["db1"]);
    expect(checksWithin(1)).toEqual(["db1,web at 100", "db1,web at 120", "db1 at 280"]);
  });

  it("again if it was requested during its check, but never concurrently", () => {
    const { checksWithin, readiness, advance, world } = readyHost();
    world.checkMs = 500;
    readiness.request(["db1"]);
    advance(450);
    readiness.request(["db1"]);
    expect(checksWithin(2)).toEqual(["db1 at 100", "db1 at 700"]);
  });

  it("for a migration, which waits at most 2 s, and only for a guest that may run here", () => {
    const { checksWithin, readiness, finish, world, timers } = readyHost();
    const beganMs = timers.nowMs();
    world.checkMs = 5_000;
    for (const guest of ["other", "db1"]) finish(readiness.refresh(guest));
    expect([checksWithin(0), timers.nowMs() - beganMs]).toEqual([["db1 at 0"], 2_000]);
  });
});

describe("a peer's report", () => {
  const reported = () => {
    const host = readyHost([]);
    for (const peer of ["h1", "h3"]) host.readiness.onReport(peer, [noBridge("web"), noBridge("db1")]);
    return host;
  };

  it("goes to the protocol", () => {
    const { readiness, fed } = reported();
    expect(fed).toMatchObject(["h1", "h3"].map((host) => ({ host, obstacles: { length: 2 } })));
    expect([readiness.obstacleOn("h1", "db1"), readiness.hasReported("h1")]).toEqual([noBridge("db1"), true]);
    expect(readiness.obstacleOn("h2", "db1")).toBeUndefined();
  });

  it("is withdrawn when the peer leaves the fleet", () => {
    const { readiness, fed } = reported();
    readiness.onMembersChanged(new Set(["h2", "h3"]));
    expect(fed.slice(2)).toEqual([{ kind: "readiness", host: "h1", obstacles: [] }]);
    expect(["h1", "h3"].map((host) => readiness.hasReported(host))).toEqual([false, true]);
  });
});

it("keeps a peer's pending checks for commands, but does not pass them to placement", () => {
  const { readiness, fed } = readyHost();
  readiness.onReport("h3", [unchecked("db1"), noBridge("web")]);
  expect(readiness.obstacleOn("h3", "db1")).toEqual(unchecked("db1"));
  expect(fed.at(-1)).toEqual({ kind: "readiness", host: "h3", obstacles: [noBridge("web")] });
});

describe("the report of many new guests", () => {
  function unanswered(count: number) {
    const host = readyHost([]);
    Object.assign(host.world, { checkMs: 100_000, guests: Array.from({ length: count }, (_, index) => `g${index}`) });
    host.readiness.onGuestsChanged();
    host.advance(0);
    host.world.checkMs = 0;
    const check = (guest: string) => {
      host.finish(host.readiness.refresh(guest));
      return host.published.length;
    };
    return { ...host, check };
  }

  it("waits while more than 32 are unchecked", () => {
    expect(unanswered(32).published).toHaveLength(1);
    expect(["g0", "g1"].map(unanswered(34).check)).toEqual([0, 1]);
  });

  it("is sent immediately when an obstacle appears or clears", () => {
    const { world, check } = unanswered(50);
    world.obstacles.set("g0", noBridge("g0"));
    expect(check("g0")).toBe(1);
    world.obstacles.clear();
    expect(check("g0")).toBe(2);
  });

  it("waits for at most 60 ms per guest", () => {
    const { published, checksWithin } = unanswered(50);
    checksWithin(3);
    expect(published).toEqual([]);
    checksWithin(1);
    expect(published).toHaveLength(1);
    checksWithin(10);
    expect(published).toHaveLength(1);
  });
});

it("leaves 2 ms per guest between two requested checks", () => {
  const { readiness, checksWithin } = readyHost(Array.from({ length: 300 }, (_, index) => `g${index}`));
  readiness.request(["g0"]);
  expect(checksWithin(1)).toEqual(["g0 at 600"]);
});
