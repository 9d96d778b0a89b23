import { expect, test } from "vitest";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { RecentOutages } from "../../src/api/page/recent-outages.ts";
import type { AgentEvent } from "../../src/core/events/event-file.ts";

const lost = (id: number, host: string) => ({ id, level: "warning", code: "PEER_DOWN", text: "", host }) as const;
const hourMs = 3_600_000;

test("the page's outages follow new, shared and expired events, and are otherwise not grouped again", () => {
  const recent = new RecentOutages();
  const own = [lost(1, "h2"), lost(2, "h3")].map(
    (event) => ({ ...event, at: new Date(event.id * hourMs).toISOString() }) as AgentEvent,
  );
  const snapshot = { ...oneHost(), journals: new Map([["h2", [{ ...lost(1, "h4"), atMs: hourMs / 2 }]]]) };
  const hosts = (...args: Parameters<RecentOutages["of"]>) => recent.of(...args).map(({ entries }) => entries[0]?.host);
  expect(hosts(oneHost(), own.slice(0, 1), 0)).toEqual(["h2"]);
  expect(hosts(oneHost(), own.slice(1), 0)).toEqual(["h3"]);
  expect(hosts(snapshot, own, 0)).toEqual(["h3", "h2", "h4"]);
  expect(recent.of({ ...snapshot }, [...own], 1)).toBe(recent.of(snapshot, own, 0));
  expect(hosts(snapshot, own, hourMs)).toEqual(["h3", "h2"]);
});
