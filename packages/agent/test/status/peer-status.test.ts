import type { HostEvent } from "@berth/claims";
import { type AgentNotice, maxNoticeLength } from "@berth/p2p/agent-notice";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { describe, expect, it } from "vitest";
import { OwnStatus, type StatusSources } from "../../src/status/peer-status/own-status.ts";
import { PeerStatus } from "../../src/status/peer-status/peer-status.ts";
import { deliver, hostContext, peer } from "../core/host-context.ts";

function host(fleetSize = 2) {
  const context = hostContext("h0");
  const members = Array.from({ length: fleetSize }, (_, index) => ({ hostId: `h${index}`, hypervisor: true }));
  context.peers.push(peer("h1"));
  context.policy.inForce = { ...context.policy.inForce, digest: "a" };
  const standing: { config: object; drainTerms?: object } = { config: { number: 1, profile: { name: "lan" } } };
  const sources = {
    ...context,
    ownership: { standing: () => standing },
    agentWatch: { report: () => undefined },
    store: { diskId: "disk", commit: 7 },
    membership: { members: { members } },
    hypervisors: { types: ["kvm"], uris: [] },
    reconciler: { lastReport: { promises: [] as object[] } },
    deadMan: {},
    health: { degraded: [] },
    guestHealth: { latest: {}, refresh: () => {}, startFailures: new Map<string, string>() },
    diskSpace: {},
    rollbacks: { problems: [] as string[] },
    scsiFence: { problems: [] },
    diskAccess: { warnings: new Map() },
  };
  const typed = sources as unknown as StatusSources;
  const handled: HostEvent[] = [];
  const status = new PeerStatus(context, new OwnStatus(typed), typed.membership, { handle: (e) => handled.push(e) });
  /** Ticks for `seconds`, and returns the seconds at which a notice of `kind` was broadcast. */
  const run = (seconds: number, kind: AgentNotice["kind"], each = (_second: number) => {}) =>
    Array.from({ length: seconds }, (_, second) => second).filter((second) => {
      context.time.ms = second * 1000;
      context.peers[0] = { ...peer("h1"), ...context.peers[0], heardAgeMs: second };
      each(second);
      context.sent.length = 0;
      status.tick();
      return context.sent.some(({ notice }) => notice.kind === kind);
    });
  return { ...sources, status, run, handled, standing };
}

describe("a host's status", () => {
  type Host = ReturnType<typeof host>;
  it("reports a drain after two hours, and withdraws that at its end", () => {
    const h = host();
    const drains = (second: number) =>
      Object.assign(h.standing, { drainTerms: second >= 10 && second < 7_300 ? {} : undefined });
    expect(h.run(7_400, "drain", drains)).toEqual([7_210, 7_300]);
  });

  it.each([
    ["only newer ages", () => {}, [0, 10, 20], [0, 90, 180]],
    ["a lost peer", (h: Host) => h.peers.fill(peer("h1", { state: "down" })), [0, 3, 13], [0, 9, 99]],
    ["a new policy", (h: Host) => Object.assign(h.policy.inForce, { digest: "b" }), [0, 3, 13], [0, 3, 99]],
  ])(
    "is published at the expected intervals in fleets of 2 and 30 hosts, with %s after 3 s",
    (_what, change, small, large) => {
      const published = [host(2), host(30)].map((h) => h.run(200, "facts", (second) => second === 3 && change(h)));
      expect(published.map((seconds) => seconds.slice(0, 3))).toEqual([small, large]);
    },
  );

  it("publishes a problem when it begins and ends, and a new commit index at most every ten seconds", () => {
    const h = host();
    const published = h.run(60, "troubles", (second) => {
      h.rollbacks.problems = second >= 2 && second < 5 ? ["a problem"] : [];
      if (second < 20) h.store.commit += 1;
    });
    expect(published).toEqual([0, 2, 5, 15, 25]);
  });

  it("sends each problem with its code", () => {
    const h = host();
    h.rollbacks.problems = ["one"];
    h.diskAccess.warnings.set("db", "two");
    const expected = {
      host: [expect.stringContaining("fleet key"), "one", "db: two"],
      hostCodes: ["FLEET_KEY_ALONE", "DISK_SET_BACK", "DISK_ACCESS"],
    };
    expect(h.status.problems.values().get("h0")).toMatchObject(expected);
  });

  it("lists guests in an unknown state while there are any, in a notice that is not sent to older releases", () => {
    const h = host();
    const failure = { code: "STATE_UNKNOWN", message: "its host is disconnected" };
    const published = h.run(4, "unknown-guests", (second) => {
      h.reconciler.lastReport.promises = second === 1 ? [{ name: "vm1", type: "esx", failure, pending: [] }] : [];
      if (second !== 1) return;
      const notice = noticeSchema.parse(h.status.snapshotReports().unknownGuests?.get("h0"));
      expect(notice).toMatchObject({ guests: [{ guest: "vm1", why: failure.message }] });
    });
    expect(published).toEqual([1, 2]);
  });

  it("fits into notices however many and long the problems are, and sends failed promises under their own feature", () => {
    const h = host();
    const long = "x".repeat(3_000);
    const names = Array.from({ length: 2_000 }, (_, index) => `web${index}`);
    h.rollbacks.problems = Array(100).fill(long);
    h.guestHealth.startFailures = new Map(names.map((name) => [name, long]));
    const report = {
      kind: "guest",
      outcome: "failed",
      reason: long,
      pending: [{ what: long, why: long, tag: "live" }],
    };
    h.reconciler.lastReport.promises = names.map((name) => ({ ...report, name }));
    h.status.tick();
    expect(h.sent.map(({ notice }) => notice.kind)).toEqual(["facts", "troubles", "failed-promises"]);
    for (const { notice } of h.sent) {
      expect(noticeSchema.parse(notice)).toEqual(notice);
      expect(JSON.stringify(notice).length).toBeLessThan(maxNoticeLength);
    }
  });

  it("is dropped when its host reconnects or leaves, and a reconnecting host receives the local status", () => {
    const { status, sent } = host();
    const failed = status.reports.get("failed-promises") ?? expect.fail();
    for (const from of ["h1", "h2"]) deliver(failed, from, { kind: "failed-promises", promises: [] });
    failed.onPeerUp("h1");
    expect(sent.map(({ to }) => to)).toEqual(["h1"]);
    expect([...failed.values().keys()]).toEqual(["h0", "h2"]);
    failed.onMembersChanged(new Set(["h0", "h1"]));
    expect([...failed.values().keys()]).toEqual(["h0"]);
  });

  it("counts a policy as in force everywhere only while each host is reachable and has recently reported it", () => {
    const { status, handled, time, peers } = host();
    const everywhere = () => {
      status.tick();
      return handled.at(-1);
    };
    const no = { kind: "same-policy", everywhere: false };
    expect(everywhere()).toEqual(no);
    deliver(status.facts, "h1", status.facts.values().get("h0") ?? expect.fail());
    expect(everywhere()).toEqual({ ...no, everywhere: true });
    peers[0] = peer("h1", { state: "down" });
    expect(everywhere()).toEqual(no);
    peers[0] = peer("h1");
    time.ms = 30_000;
    expect(everywhere()).toEqual(no);
  });
});
