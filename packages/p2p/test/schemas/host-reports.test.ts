import { expect, it } from "vitest";
import { z } from "zod";
import type { AgentNotice } from "../../src/agent-notice.ts";
import { reportsByKind, resolveReport } from "../../src/schemas/host-reports.ts";
import { noticeSchema } from "../../src/schemas/notice-schema.ts";
import { featureOfNotice, isNoticeAllowed, noticeFor } from "../../src/transport/notice-parts.ts";
import { protocolFeatures, smallPacketsRequest } from "../../src/transport/protocol-names.ts";

const released = [
  ["facts", "notices", true],
  ["troubles", "troubles", true],
  ["failed-promises", "failed-promises", true],
  ["unknown-guests", "unknown-guests", true],
  ["holds", "holds", true],
  ["watchdog", "profiles", true],
  ["readiness", "readiness", true],
  ["stores", "stores", true],
  ["replication", "replication", true],
  ["guest-networks", "guest-networks", true],
  ["local-states", "local-states", false],
  ["notified", "notified", false],
] as const;

it.each(released)("keeps the released feature and audience of the report %s", (kind, feature, reachesObservers) => {
  const notice = { kind } as AgentNotice;
  expect(featureOfNotice(notice)).toBe(feature);
  expect(protocolFeatures).toContain(feature);
  expect(isNoticeAllowed("observer", notice)).toBe(reachesObservers);
});

it("gives a new report its own feature, and ignores its unknown fields", () => {
  const { feature, schema } = resolveReport("load", { shape: { percent: z.number() } });
  expect(feature).toBe("load");
  expect(schema.parse({ kind: "load", percent: 5, later: true })).toEqual({ kind: "load", percent: 5 });
  expect(schema.safeParse({ kind: "load", percent: "5" }).success).toBe(false);
});

it("has strict objects, at any depth, only in the reports that were released with them", () => {
  const strict = [...reportsByKind].filter(([, { schema }]) =>
    JSON.stringify(z.toJSONSchema(schema, { io: "input" })).includes('"additionalProperties":false'),
  );
  expect(strict.map(([kind]) => kind)).toEqual(released.map(([kind]) => kind));
});

it("announces no more features than released versions accept in a hello", () => {
  expect([...protocolFeatures, smallPacketsRequest].length).toBeLessThanOrEqual(64);
});

const troubles = { kind: "troubles", disk: { id: "d", commit: 1 }, host: ["a problem"], guests: [] } as const;
const answer = { kind: "move-answer", id: "0".repeat(32), body: null, refusal: "no" } as const;
const replica = { guest: "db", resource: "r0", role: "primary", isInSync: true, summary: "ok" } as const;

it.each<[AgentNotice, AgentNotice]>([
  [{ ...troubles, hostCodes: ["LATER"] }, troubles],
  [{ ...answer, condition: "LATER" }, answer],
  [
    { kind: "replication", replicas: [{ ...replica, isSuspended: false }] },
    { kind: "replication", replicas: [replica] },
  ],
])("sends the codes in $kind only to a peer that accepts them", (notice, releasedForm) => {
  expect(noticeSchema.parse(noticeFor({ can: (name) => protocolFeatures.includes(name) }, notice))).toEqual(notice);
  const sent = noticeFor({ can: (name) => name !== "condition-codes" }, notice);
  expect(JSON.stringify(sent)).toBe(JSON.stringify(releasedForm));
});

it("tells only a peer that accepts it that an obstacle includes local data", () => {
  const obstacle = { guest: "db", why: "no bridge br0" };
  const notice = { kind: "readiness", obstacles: [{ ...obstacle, lacksLocalData: true }] } as const;
  expect(noticeSchema.parse(noticeFor({ can: (name) => protocolFeatures.includes(name) }, notice))).toEqual(notice);
  const sent = noticeFor({ can: (name) => name !== "local-data-obstacles" }, notice);
  expect(sent).toStrictEqual({ kind: "readiness", obstacles: [obstacle] });
});

it("sends an event's epoch and command only to a peer that accepts them", () => {
  const event = { id: 1, atMs: 0, level: "info", code: "JOB", text: "a job begins" } as const;
  const notice = { kind: "journal", wallClockMs: 0, events: [{ ...event, epoch: 2, command: "set db" }] } as const;
  expect(noticeSchema.parse(noticeFor({ can: (name) => protocolFeatures.includes(name) }, notice))).toEqual(notice);
  expect(noticeFor({ can: (name) => name !== "event-fields" }, notice)).toStrictEqual({ ...notice, events: [event] });
});
