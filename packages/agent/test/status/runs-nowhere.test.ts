import type { HostAdvert } from "@berth/claims";
import type { GuestPromise, Outcome } from "@berth/model";
import type { HostHealth } from "@berth/p2p/agent-notice";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { describe, expect, it } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { createAgentMetrics } from "../../src/api/agent-metrics.ts";
import type { PassReport } from "../../src/converge/pass-report.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { explainGuest } from "../../src/status/views/explain-guest.ts";
import { promiseItems } from "../../src/status/views/promise-items.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

const gibibyte = 1_048_576;
const noImage = "Cannot access storage file '/images/db1.img': No such file or directory";

function spec(name: string, memoryKib: number): GuestPromise["resources"] {
  const xml = `<domain type='kvm'><name>${name}</name><memory unit='KiB'>${memoryKib}</memory></domain>`;
  return { spec: { xml } } as GuestPromise["resources"];
}

const promises = [
  guestPromise("web1", { resources: spec("web1", 1024) }),
  guestPromise("db1", { resources: spec("db1", 1024) }),
  guestPromise("huge1", { resources: spec("huge1", 4000 * gibibyte) }),
  guestPromise("far1", { hostClass: "nowhere", hostHolds: false, resources: spec("far1", 1024) }),
  guestPromise("off1", { state: "down", resources: spec("off1", 1024) }),
];

const advert: HostAdvert = {
  kind: "host",
  inc: 1,
  weight: 1,
  memoryFreeKib: 8 * gibibyte,
  load: 0,
  draining: false,
  hypervisor: true,
  matches: ["any"],
  leased: true,
};

function peer(host: string, isUp: boolean): MemberStatus {
  const member = { hostId: host, peerId: `key-${host}`, addresses: [], role: "voter" } as const;
  return { member, state: isUp ? "up" : "down", stateAgeMs: 9_000, features: [], queuedBytes: 0, heardBy: [] };
}

function passOf(outcomes: Readonly<Record<string, Outcome>>): PassReport {
  const reports = promises.map(({ name, kind, type, state, position, bundle }) => {
    const outcome = outcomes[name] ?? "kept";
    return {
      name,
      kind,
      type,
      promised: state,
      here: "",
      outcome,
      reason: "",
      steps: [],
      pending: [],
      warnings: [],
      position,
      bundle,
    };
  });
  return {
    startedAt: "2026-05-17T11:59:00Z",
    durationSeconds: 1,
    promises: reports,
    counts: {},
  } as unknown as PassReport;
}

/** A snapshot of h1, which runs web1. h2 and h3 are reachable unless listed in `unreachable`. */
function fleet(unreachable: readonly string[] = []): AgentSnapshot {
  const base = oneHost();
  const troubles = new Map<string, HostHealth>([
    ["h1", { host: [], guests: [{ guest: "db1", why: noImage }] }],
    ["h2", { host: ["the disk is full"], guests: [{ guest: "db1", why: noImage }] }],
  ]);
  const gossip = ["h1", "h2", "h3"].map((origin, seq) => ({
    what: { origin, life: 1, seq, key: "host", body: advert },
    ageMs: 100,
  }));
  const peers = ["h2", "h3"].map((host) => peer(host, !unreachable.includes(host)));
  return { ...base, policy: { ...base.policy, promises }, peers, gossip, troubles, lastPass: passOf({}) };
}

describe("a guest that can start nowhere", () => {
  it("is explained per host: a failed start, too little memory, or a class that does not hold", () => {
    const whyNot = (guest: string, host?: string) => explainGuest(fleet(), guest, host);
    expect(whyNot("db1")?.conclusion).toBe(`db1 does not run on h1: its last start on h1 failed: ${noImage}.`);
    expect(whyNot("db1", "h2")?.decided_by).toBe("start");
    expect(whyNot("db1")?.nowhere).toEqual([
      { hosts: ["h1", "h2"], why: `its last start on this host failed: ${noImage}` },
      { hosts: ["h3"], why: "no obstacle is known" },
    ]);
    expect(whyNot("huge1")?.nowhere).toEqual([
      {
        hosts: ["h1", "h2", "h3"],
        why: "it needs 4096000 MiB of memory, and this host has 8192 MiB that is neither used nor assigned (`memory_overcommit`)",
      },
    ]);
    expect(whyNot("far1")?.nowhere?.map(({ hosts }) => hosts)).toEqual([["h1"], ["h2", "h3"]]);
    expect(whyNot("web1")?.nowhere).toBeUndefined();
  });

  it("has its promise shown as failed, while other promises stay kept", () => {
    const items = promiseItems(fleet());
    expect(items.map(({ name, outcome }) => `${name} ${outcome}`)).toEqual([
      "web1 kept",
      "db1 failed",
      "huge1 failed",
      "far1 failed",
      "off1 kept",
    ]);
    expect(items[1]?.reason).toContain(noImage);
  });

  it("is not reported as running nowhere while an eligible host is unreachable", () => {
    const unreachable = fleet(["h3"]);
    expect(promiseItems(unreachable).find(({ name }) => name === "db1")?.outcome).toBe("kept");
    expect(explainGuest(unreachable, "db1")?.nowhere).toBeUndefined();
    expect(statusItem(unreachable, []).guests.not_running.map(({ name }) => name)).toEqual(["db1", "far1", "huge1"]);
  });

  it("has its own metric series for alerts, and its reason in the status", async () => {
    const status = statusItem(fleet(), []);
    expect(status.guests.not_running.find(({ name }) => name === "db1")?.reason).toContain(noImage);
    expect(status.troubles).toEqual([{ host: "h2", text: "the disk is full" }]);
    const metrics = createAgentMetrics(fakeAgent(() => fleet()));
    const series = (await metrics.text()).split("\n").filter((line) => line.startsWith("berth_guest_not_running{"));
    metrics.stop();
    expect(series.map((line) => /domain="(\w+)".* (\d)$/.exec(line)?.slice(1).join(" "))).toEqual([
      "db1 1",
      "far1 1",
      "huge1 1",
    ]);
  });
});
