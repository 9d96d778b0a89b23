import { fleetKeyWarning } from "@berth/fleet/membership/key-copies";
import { driftTag } from "@berth/p2p/agent-notice";
import { describe, expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { buildSnapshot, type FleetLayout, guestAdvertEntry } from "../../../../test/support/snapshot-builder.ts";
import { explainGuest } from "../../src/status/views/explain-guest.ts";
import { guestItems } from "../../src/status/views/fleet-guests.ts";
import { statusItem } from "../../src/status/views/status-item.ts";
import { changesElsewhere } from "../../src/status/views/waiting-changes.ts";

const three = { hosts: ["h1", "h2", "h3"], guests: { web1: "h1", web2: "h2", web3: "h3" } } as const;

function findings(layout: Partial<FleetLayout> = {}) {
  return statusItem(buildSnapshot({ ...three, ...layout }), []).findings;
}

function codes(layout: Partial<FleetLayout> = {}): string[] {
  return findings(layout).map(({ code, level }) => `${code} ${level}`);
}

describe("findings", () => {
  it("reports nothing for a healthy fleet of three hosts or of one", () => {
    expect(findings()).toEqual([]);
    expect(findings({ hosts: ["h1"], guests: { web1: "h1" } })).toEqual([]);
  });

  it("reports only the missing policy for a new fleet", () => {
    const policy = { ...buildSnapshot(three).policy, generation: 0, bad: true, promises: [] };
    expect(codes({ guests: {}, change: { policy } })).toEqual(["NO_POLICY today"]);
  });

  it("blames the dead-man for a passed deadline only once the hypervisor has listed its domains", () => {
    const deadMan = { sign: "alive", heartbeat: { expired: true, degraded: [] } } as never;
    expect(codes({ change: { deadMan } })).toContain("DEAD_MAN now");
    expect(codes({ change: { deadMan, observation: undefined as never } })).not.toContain("DEAD_MAN now");
  });

  it("names a promised guest that runs nowhere and suggests a command", () => {
    const [first] = findings({ guests: { ...three.guests, db1: null } });
    expect(first).toMatchObject({
      code: "GUEST_NOWHERE",
      level: "now",
      guests: ["db1"],
      headline: "db1 runs on no host",
      command: "berth explain guest/db1",
    });
  });

  it("shows a guest whose state its hypervisor cannot determine as unknown, with the reason, on any host", () => {
    const unknownGuests = new Map([
      ["h1", { guests: [{ guest: "web1", why: "no state" }] }],
      ["h2", { guests: [{ guest: "web2", why: "no answer" }] }],
    ]);
    const snapshot = buildSnapshot({ ...three, change: { unknownGuests } });
    expect(statusItem(snapshot, []).findings).toMatchObject([
      { code: "GUEST_STATE_UNKNOWN", lines: ["web1 on h1: no state", "web2 on h2: no answer"] },
    ]);
    expect(guestItems(snapshot).map(({ state }) => state)).toEqual(["unknown", "unknown", "running"]);
    expect(explainGuest(snapshot, "web2", "h2")).toMatchObject({
      runs: "unknown",
      conclusion: expect.stringContaining("no answer"),
    });
  });

  it("treats the guests of a newly unreachable host as recovering, and as urgent once failover is overdue", () => {
    expect(codes({ silent: { h3: 3 } })).toContain("GUEST_UNSEEN itself");
    expect(codes({ silent: { h3: 300 } })).toContain("GUEST_UNSEEN now");
  });

  it("warns when one more voter failure would lose quorum", () => {
    const spare = findings({ silent: { h3: 300 } }).find(({ code }) => code === "NO_SPARE_VOTER");
    expect(spare?.lines).toEqual(["h3 is unreachable: 2 of 3 voters are left, and 2 are needed"]);
    const five = ["h1", "h2", "h3", "h4", "h5"];
    expect(codes({ hosts: five, voters: five, silent: { h5: 300 } })).not.toContain("NO_SPARE_VOTER today");
  });

  it("does not count a reachable voter that has a new store until it has its new vote", () => {
    const { members } = buildSnapshot(three);
    const renewed = members.members.map((each) => (each.hostId === "h3" ? { ...each, disk: "new" } : each));
    expect(findings({ change: { members: { ...members, members: renewed } } })).toMatchObject([
      {
        code: "NO_SPARE_VOTER",
        lines: ["h3 waits for a new vote: 2 of 3 voters are left, and 2 are needed"],
        what_to_do: expect.stringContaining("Keep the other voters running"),
      },
    ]);
  });

  it("notes the single voter of a two-host fleet, which still counts as healthy", () => {
    const [only, ...rest] = findings({ hosts: ["h1", "h2"], voters: ["h1"], guests: { web1: "h1" } });
    expect(rest).toEqual([]);
    expect(only).toMatchObject({
      needs_look: false,
      level: "note",
      headline: "If h1 fails, the guests of h2 pause too",
    });
  });

  it("reports a guest outside its host class while no other host could take it", () => {
    const stray = guestAdvertEntry("h2", "batch1", { classMatch: false });
    const promises = [guestPromise("batch1", { hostClass: "batch_host", hostHolds: false })];
    const { policy } = buildSnapshot(three);
    const layout = { guests: {}, gossip: [stray], change: { policy: { ...policy, promises } } };
    const [first] = findings(layout);
    expect(first).toMatchObject({ code: "GUEST_MISPLACED", guests: ["batch1"] });
    expect(codes({ ...layout, advert: { h3: { matches: ["any", "batch_host"] } } })).toEqual([]);
    expect(codes({ ...layout, advert: { h3: { matches: ["batch_host"], draining: true } } })).toContain(
      "GUEST_MISPLACED today",
    );
  });

  it("lists the guests that a drain leaves on this host, with the reason", () => {
    const { claims } = buildSnapshot(three);
    const guests = claims.guests.map((guest) => ({ ...guest, drainWaits: "no other host can take it" }));
    const found = findings({ change: { draining: true, claims: { ...claims, guests } } });
    expect(found).toMatchObject([{ code: "DRAINING", level: "today", guests: ["web1"] }]);
    expect(found[0]?.lines[0]).toBe("web1 stays here: no other host can take it");
    expect(codes({ change: { draining: true } })).toEqual(["DRAINING itself"]);
  });

  it("reports a drifted disk on another host as drift and not as a pending change", () => {
    const pending = [{ name: "web2", what: "vda is on /b, not on /a", why: "update env_spec", tag: driftTag }];
    const snapshot = { ...buildSnapshot(three), troubles: new Map([["h2", { host: [], guests: [], pending }]]) };
    expect(statusItem(snapshot, []).findings).toMatchObject([
      { code: "POLICY_DRIFTED", guests: ["web2"], lines: ["web2 on h2: vda is on /b, not on /a; update env_spec"] },
    ]);
    expect(changesElsewhere(snapshot).size).toBe(0);
  });

  it("distinguishes split brain from two guests with the same UUID", () => {
    const twice = findings({ gossip: [guestAdvertEntry("h2", "web1", { epoch: 0 })] });
    expect(twice[0]).toMatchObject({ code: "GUEST_TWICE", on: "h2", command: "virsh suspend web1" });
    expect(twice[0]?.headline).toBe("web1 runs on more than one host: on h1 and h2");
    const copied = findings({ gossip: [guestAdvertEntry("h2", "web9", { uuid: "uuid-web1", promised: false })] });
    expect(copied[0]).toMatchObject({ code: "UUID_TWICE", lines: ["uuid-web1: web1 on h1 and web9 on h2"] });
  });

  it("distinguishes a broken link from a dead host", () => {
    const cut = { silent: { h3: 40 }, heardBy: { h3: ["h2"] } };
    expect(codes(cut)).toContain("LINK_CUT today");
    expect(codes(cut)).not.toContain("HOST_SILENT today");
    expect(codes({ ...cut, silent: { h3: 5 } })).toContain("HOST_SILENT today");
  });

  it("reports that guests are paused when there is no quorum", () => {
    const [first] = findings({ silent: { h2: 30, h3: 30 } });
    expect(first).toMatchObject({ code: "NO_LEASE", level: "now", headline: "h1 has no lease; its guests are paused" });
  });

  it("points to the recovery procedure without quorum, and does not announce a failover", () => {
    const silent = { h2: 3, h3: 3 };
    expect(findings({ silent })[0]?.what_to_do).toContain("docs/failures.md#quorum-is-lost");
    expect(codes({ silent })).toContain("GUEST_UNSEEN now");
  });

  it("advises waiting while this host's voter is in quarantine, as after a quorum reset", () => {
    const alone = { voters: ["h1"], silent: { h2: 300, h3: 300 } };
    const voter = { active: true, liveHosts: 0, quarantineMs: 6_200, sealed: false };
    const claims = { ...buildSnapshot({ ...three, ...alone }).claims, leaseRemainingMs: 0, voter };
    const [first] = findings({ ...alone, change: { claims } });
    expect(first).toMatchObject({ code: "NO_LEASE", what_to_do: expect.stringMatching(/^Wait 7 s/) });
  });

  it("reports that the fleet key is on one disk only, and names the host", () => {
    const isHere = {
      members: { members: buildSnapshot(three).members.members, fleetKey: "k" },
      isHere: true,
      copies: [],
    };
    const troubles = new Map([
      ["h2", { host: [fleetKeyWarning(isHere) ?? ""], hostCodes: ["FLEET_KEY_ALONE"], guests: [] }],
    ]);
    const [only, ...rest] = findings({ change: { troubles } });
    expect(rest).toEqual([]);
    expect(only).toMatchObject({
      code: "FLEET_KEY_ALONE",
      headline: "The fleet key is on the disk of h2 only",
      on: "h2",
    });
  });

  it("never suggests a destructive command", () => {
    const all = JSON.stringify(findings({ silent: { h2: 300, h3: 300 }, guests: { ...three.guests, db1: null } }));
    expect(all).not.toMatch(/confirm-dead|reset-quorum|--force|takeover|destroy/);
  });
});
