import type { ReplicaReport } from "@berth/p2p/agent-notice";
import type { ClassifiedDisk } from "@berth/storage";
import { expect, it } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { createAgentMetrics } from "../../src/api/agent-metrics.ts";
import { pageFacts } from "../../src/api/page/page-facts.ts";
import { noLoad } from "../../src/api/page/recent-load.ts";
import { statusPage } from "../../src/api/page/status-page.ts";
import { sharedReplicas } from "../../src/doctor/storage-advice.ts";
import { describeResource } from "../../src/status/views/describe.ts";
import { explainGuest } from "../../src/status/views/explain-guest.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

/** A snapshot of h1 in which db runs on h2 and is mirrored to h3. */
function fleet(reports: Readonly<Record<string, Partial<ReplicaReport>>>) {
  const replication = new Map(
    Object.entries(reports).map(([host, report]) => {
      const role = host === "h2" ? "primary" : "secondary";
      return [
        host,
        { replicas: [{ guest: "db", resource: "r0", role, isInSync: true, summary: "ok", ...report } as const] },
      ];
    }),
  );
  return buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { db: "h2" }, change: { replication } });
}

const findingsOf = (...given: Parameters<typeof fleet>) =>
  statusItem(fleet(...given), []).findings.filter(({ code }) => code.includes("REPLICA"));

it("omits the replication status in a fleet without mirrored disks", () => {
  expect(statusItem(fleet({}), [])).not.toHaveProperty("replication");
});

it("has no finding while both replicas are current", () => {
  expect(statusItem(fleet({ h2: {}, h3: {} }), []).replication).toMatchObject([{ guest: "db", state: "in-sync" }]);
  expect(findingsOf({ h2: {}, h3: {} })).toEqual([]);
});

it("reports a resource as degraded if either host reports it out of sync", () => {
  expect(findingsOf({ h2: { isInSync: false, summary: "Connecting" }, h3: {} })).toMatchObject([
    { code: "ONE_REPLICA", lines: ["db: r0 is degraded (h2 primary: Connecting; h3 secondary: ok)"] },
  ]);
});

it("shows the progress of a resync on a third host", async () => {
  const snapshot = fleet({ h2: { isInSync: false, resyncPercent: 40 }, h3: { isInSync: false } });
  expect(describeResource("guest", "db", snapshot, [])).toMatchObject({ replication: [{ resync_percent: 40 }] });
  const step = explainGuest(snapshot, "db")?.steps.find(({ check }) => check === "replication");
  expect(step?.text).toContain("r0 is resyncing, 40%");
  const metrics = await createAgentMetrics(fakeAgent(() => snapshot)).text();
  expect(metrics).toContain('berth_replicas_in_sync{domain="db",resource="r0"} 0');
  expect(metrics).toContain('berth_resync_progress_ratio{domain="db",resource="r0"} 0.4');
  const input = {
    guests: [],
    peers: [],
    pending: [],
    outages: [],
    jobs: [],
    explain: () => undefined,
    eventsOf: () => [],
  };
  const facts = pageFacts({
    ...input,
    status: statusItem(snapshot, []),
    query: new URLSearchParams(),
    details: new Map(),
    load: noLoad,
  });
  const page = statusPage(facts, { style: "", script: "" });
  expect(page).toMatch(/>r0<.*aria-valuenow="40".*>resyncing, 40%</);
});

it("does not count an unreadable state or an unreachable host's last report as redundancy", () => {
  const reports = { h2: { role: "unknown", isInSync: false, summary: "drbdsetup failed" }, gone: {} } as const;
  expect(findingsOf(reports)).toMatchObject([
    { lines: ["db: r0 is unknown (gone: unreachable; h2: drbdsetup failed)"] },
  ]);
});

it("reports why Berth does not manage a resource", () => {
  expect(findingsOf({ h2: {}, h3: { unmanaged: "it uses protocol A" } })).toMatchObject([
    { code: "REPLICA_UNMANAGED", lines: ["db: on h3, it uses protocol A"] },
  ]);
});

it("doctor warns about guests that share a resource, but not about one guest's disks", () => {
  const use = (name: string, store: string) => {
    const backend = { replication: () => {}, store: () => store };
    return { name, disk: { backend, location: {} } as unknown as ClassifiedDisk };
  };
  const advice = sharedReplicas([use("db", "r0"), use("db", "r0"), use("web", "r1"), use("mail", "r1")]);
  expect(advice).toEqual(["web", "mail"].map((name) => ({ name, text: expect.stringContaining("they share r1") })));
});

it("reports suspended I/O, unless only a former owner has it", () => {
  const h2 = { isInSync: false, isSuspended: true, summary: "Connecting, UpToDate/DUnknown, I/O suspended" };
  expect(findingsOf({ h2 }).map(({ code }) => code)).toContain("REPLICA_SUSPENDED");
  expect(findingsOf({ h2, h3: { role: "primary" } }).map(({ code }) => code)).toEqual(["ONE_REPLICA"]);
});
