import type { StartObstacle } from "@berth/claims";
import { expect, it } from "vitest";
import { buildSnapshot, type FleetLayout } from "../../../../test/support/snapshot-builder.ts";
import { readinessResults } from "../../src/doctor/readiness-check.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import { explainGuest } from "../../src/status/views/explain-guest.ts";
import { failoverText } from "../../src/status/views/failover-text.ts";
import { guestItems } from "../../src/status/views/fleet-guests.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

const why = "its disk /db.img is missing; the data is on h3";
type Report = Partial<StartObstacle> | "ready" | "older";

/** A snapshot of h1 in which db runs on h3. */
function fleet(h1: Report, h2: Report, layout: Partial<FleetLayout> = {}) {
  const reports = Object.entries<Report>({ h1, h2, h3: "ready" }).flatMap(([host, report]) =>
    report === "older"
      ? []
      : [[host, { obstacles: report === "ready" ? [] : [{ guest: "db", why, ...report }] }] as const],
  );
  return buildSnapshot({
    hosts: ["h1", "h2", "h3"],
    guests: { db: "h3" },
    change: { readiness: new Map(reports) },
    ...layout,
  });
}

const finding = (...given: Parameters<typeof fleet>) =>
  statusItem(fleet(...given), []).findings.find(({ code }) => code === "NO_FAILOVER");

it.each<[Report, Report, string]>([
  ["ready", "ready", "h1,h2"],
  ["ready", "older", "h1,h2?"],
  [{}, "ready", "h2"],
  [{ kind: "unknown" }, "ready", "h2,h1?"],
  [{}, {}, `none (on h1, h2: ${why})`],
  [{ kind: "unknown" }, {}, `unknown (on h1, h2: ${why})`],
])("shows which hosts could take a guest: %j, %j", (h1, h2, text) => {
  const failover = guestItems(fleet(h1, h2))[0]?.failover;
  expect(failover && failoverText(failover)).toBe(text);
});

it("reports NO_FAILOVER only if policy allows another host and none is ready", () => {
  expect(finding({}, {})?.lines).toEqual([`db cannot leave h3; on h1, h2: ${why}`]);
  for (const other of ["ready", "older", { kind: "unchecked" }] as const) expect(finding({}, other)).toBeUndefined();
  expect(finding({}, {}, { advert: { h1: { matches: [] }, h2: { matches: [] } } })).toBeUndefined();
});

it("names the host that has the data when the guest stays off, and does not announce a failover", () => {
  const { findings } = statusItem(fleet({}, {}, { silent: { h3: 3 } }), []);
  expect(findings.find(({ code }) => code === "GUEST_UNSEEN")?.level).toBe("now");
  expect(findings.find(({ code }) => code === "NO_FAILOVER")?.lines).toEqual([`db cannot start; on h1, h2: ${why}`]);
});

it("shows readiness results in explain and doctor", () => {
  const snapshot = fleet({}, "older");
  expect(explainGuest(snapshot, "db", "h1")).toMatchObject({ decided_by: "ready" });
  expect(explainGuest(snapshot, "db", "h2")?.steps).toContainEqual(
    expect.objectContaining({ check: "ready", verdict: "unknown" }),
  );
  expect(explainGuest(snapshot, "db", "h3")?.steps).toContainEqual({
    check: "failover",
    verdict: "yes",
    text: `h2 could take it; on h1: ${why}`,
  });
  expect(readinessResults(guestItems(snapshot), "h1")).toMatchObject([
    { text: `this host could not start db: ${why}` },
  ]);
  expect(readinessResults(guestItems(snapshot), "h3")).toMatchObject([{ health: "ok" }]);
});

it("refuses a release to a host without the guest's data, but allows a drain that can copy it", () => {
  const local = fleet({ kind: "local-data" }, { kind: "local-data" });
  const drain = { command: { kind: "drain" }, host: "h3", strict: true } as const;
  expect(() => checkRequest({ command: { kind: "release", guest: "db", to: "h2" }, strict: true }, local)).toThrow(why);
  expect(() => checkRequest({ command: { kind: "release", guest: "db" }, strict: true }, local)).toThrow(why);
  expect(checkRequest(drain, local)).toMatchObject({ guests: ["db"] });
  expect(() => checkRequest(drain, fleet({}, {}))).toThrow(why);
});
