import { expect, it } from "vitest";
import { z } from "zod";
import type { AgentNotice } from "../../src/agent-notice.ts";
import { reportsByKind } from "../../src/schemas/host-reports.ts";
import { noticeSchema } from "../../src/schemas/notice-schema.ts";
import { isNoticeAllowed, levelOfNotice } from "../../src/transport/notice-parts.ts";
import { levelOf, protocolFeatures, protocolLevel, smallPacketsRequest } from "../../src/transport/protocol-names.ts";

/** The reports in which release 0.5.0 rejects an unknown field, each with the number of fields that it knows. */
const strictInPreviousRelease = {
  facts: 18,
  troubles: 26,
  "failed-promises": 5,
  "unknown-guests": 4,
  holds: 5,
  watchdog: 3,
  readiness: 6,
  stores: 17,
  replication: 10,
  "guest-networks": 5,
  "local-states": 17,
  notified: 6,
};
const lenientInPreviousRelease = "silent-guests drain drawbacks stored-orders fleet-settings rebuild space backups";

const noticeOf = (kind: string) => ({ kind }) as AgentNotice;
const jsonSchemaOf = (kind: string) =>
  JSON.stringify(z.toJSONSchema(reportsByKind.get(kind)?.schema ?? z.never(), { io: "input" }));

it("gives every report that the previous release lacks a higher level", () => {
  const oldest = [...reportsByKind.keys()].filter((kind) => levelOfNotice(noticeOf(kind)) <= 5);
  expect(oldest.sort()).toEqual(
    [...Object.keys(strictInPreviousRelease), ...lenientInPreviousRelease.split(" ")].sort(),
  );
});

it.each(Object.entries(strictInPreviousRelease))("adds no field to the report %s", (kind, fields) => {
  let count = 0;
  JSON.parse(jsonSchemaOf(kind), (key, value) => {
    if (key === "properties") count += Object.keys(value).length;
    return value;
  });
  expect(count).toBe(fields);
});

it("ignores the unknown fields of every report, at any depth", () => {
  expect(
    [...reportsByKind.keys()].filter((kind) => jsonSchemaOf(kind).includes('"additionalProperties":false')),
  ).toEqual([]);
  const known = { kind: "readiness", obstacles: [{ guest: "db", why: "no bridge br0" }] };
  expect(noticeSchema.parse({ ...known, later: 1, obstacles: [{ ...known.obstacles[0], later: 2 }] })).toEqual(known);
});

it("keeps the reports with secrets or orders from observers", () => {
  const withheld = [...reportsByKind.keys()].filter((kind) => !isNoticeAllowed("observer", noticeOf(kind)));
  expect(withheld.sort()).toEqual(["fleet-settings", "local-states", "notified", "rebuild", "stored-orders"]);
});

it("announces its level beside the 50 names of release 0.5.0, which accepts 64", () => {
  expect(new Set([...protocolFeatures, smallPacketsRequest]).size).toBe(52);
  expect(levelOf(protocolFeatures)).toBe(protocolLevel);
  expect(levelOf(protocolFeatures.slice(0, 50))).toBe(5);
  expect(levelOf(["jobs", "fleet-settings"])).toBe(0);
});
