import { expect, test } from "vitest";
import { Digest, type FleetView, type News } from "../../src/notify/digest.ts";
import { notification } from "../../src/notify/message.ts";
import { outages, type TimelineEntry } from "../../src/status/incidents/outages.ts";
import type { FindingItem } from "../../src/status/items/status-items.ts";
import { sender } from "./support.ts";

const finding = (code: string, more = {}) =>
  ({ code, level: "today", needs_look: true, guests: [], ...more }) as unknown as FindingItem;
const entry = (ms: number, by: string, code: string, more = {}): TimelineEntry => ({
  id: ms,
  ms,
  by,
  code,
  level: "info",
  ...more,
});
const down = entry(1_000, "h1", "PEER_DOWN", { level: "warning", host: "h3" });
const failover = [
  down,
  ...Array.from({ length: 50 }, (_, n) => entry(6_000 + 500 * n, `h${1 + (n % 2)}`, "CLAIMED", { guest: `g${n}` })),
];

interface Story {
  readonly entries?: readonly TimelineEntry[];
  readonly findings?: (ms: number) => FindingItem[];
  readonly canSend?: (host: string) => boolean;
  readonly isPartitioned?: boolean;
  readonly isInMaintenance?: boolean;
}

/** Returns the messages that two hosts with the same view send within ten minutes. */
function messages(
  { entries = [], findings = () => [], canSend = () => true, isPartitioned, isInMaintenance = false }: Story,
  digests = [new Digest(), new Digest()],
) {
  const sent: (News & { by: string; ms: number })[] = [];
  for (let ms = 0; ms < 600_000; ms += 1_000)
    for (const [rank, digest] of digests.entries()) {
      const self = `h${rank + 1}`;
      const view: FleetView = {
        self,
        findings: findings(ms),
        outages: outages(entries.filter((each) => each.ms <= ms)),
        logOf: ({ by }) => by,
        isInMaintenance,
        quietMs: 15_000,
        wallClockMs: ms,
      };
      const news = digest.poll(view, isPartitioned ? 0 : rank, ms);
      if (news === undefined || !canSend(self)) continue;
      digest.delivered(news);
      if (!isPartitioned) for (const other of digests) other.merge(digest.state.marks);
      sent.push({ ...news, by: self, ms });
    }
  return sent;
}

const hostDies = { entries: failover, findings: () => [finding("HOST_SILENT"), finding("NO_SPARE_VOTER")] };

test("a host that dies with 50 guests is one message, which a restart of the agents does not repeat", () => {
  const digests = [new Digest(), new Digest()];
  expect(messages(hostDies, digests)).toMatchObject([{ by: "h1", outages: [{ moved: 50 }], started: [{}, {}] }]);
  expect(
    messages(
      hostDies,
      digests.map(({ state }) => new Digest(state)),
    ),
  ).toEqual([]);
});

test("the next host sends if the first does not, and each side of a partition sends", () => {
  expect(messages({ ...hostDies, canSend: (host) => host !== "h1" })).toMatchObject([
    { by: "h2", outages: [{ moved: 50 }] },
  ]);
  expect(messages({ ...hostDies, isPartitioned: true })).toMatchObject([{ by: "h1" }, { by: "h2" }]);
});

test("a finding is reported when it starts, when it gains a guest, and when it clears", () => {
  const guests = [["a"], ["a", "b"], ["b"]];
  const findings = (ms: number) =>
    ms < 300_000 ? [finding("GUEST_NOWHERE", { level: "now", guests: guests[Math.floor(ms / 100_000)] })] : [];
  expect(messages({ findings })).toMatchObject([
    { started: [{ guests: ["a"] }] },
    { started: [{ guests: ["a", "b"] }] },
    { cleared: [{ code: "GUEST_NOWHERE" }] },
  ]);
});

test("each host reports a finding that concerns only itself", () => {
  expect(messages({ findings: () => [finding("DEAD_MAN")] })).toMatchObject([{ by: "h1" }, { by: "h2" }]);
});

test("a fleet that never gets quiet is reported every two minutes, and a shutdown at once", () => {
  const entries = Array.from({ length: 120 }, (_, n) => entry(1 + 5_000 * n, "h1", "LEASE_LOST", { level: "warning" }));
  expect(messages({ entries })).toHaveLength(4);
  expect(messages({ findings: () => [finding("FLEET_SHUTDOWN")] })).toMatchObject([{ ms: 0 }]);
});

test.each<[string, Story]>([
  [
    "an agent restart",
    {
      entries: [down, entry(3_000, "h1", "PEER_UP", { host: "h3" })],
      findings: (ms) => (ms < 3_000 ? [finding("HOST_SILENT")] : []),
    },
  ],
  ["a planned reboot", { findings: hostDies.findings, isInMaintenance: true }],
  ["a finding that needs no attention", { findings: () => [finding("HELD", { needs_look: false })] }],
])("%s is no news", (_, story) => expect(messages(story)).toEqual([]));

test("the all-clear for a host that returns within a minute does not repeat the alarm's subject", () => {
  const returned = [
    entry(50_000, "h3", "UNCLEAN_STOP", { level: "warning" }),
    entry(51_000, "h1", "PEER_UP", { host: "h3" }),
  ];
  const findings = (ms: number) => (ms < 51_000 ? [finding("HOST_SILENT", { lines: [] })] : []);
  expect(messages({ entries: [down, ...returned], findings }).map((news) => notification(sender, news))).toMatchObject([
    { level: "alarm", subject: "[berth shop] h3 became unreachable" },
    { level: "info", subject: "[berth shop] Cleared: Unreachable hosts" },
  ]);
});

test("a reported failure is sent once, and so is a nearly full store that is no pool", () => {
  const entries = [entry(1, "h2", "FAILURE_REPORTED", { level: "warning", text: "No backup" })];
  expect(messages({ entries })).toMatchObject([{ outages: [{ main: "No backup (reported by h2)" }] }]);
  expect(messages({ findings: () => [finding("STORE_NEARLY_FULL", { needs_look: false })] })).toHaveLength(1);
});

test.each([
  ["today", "Cleared: Unreachable hosts. Open: Other"],
  ["now", "db1 is off"],
])("if a finding of the level %s starts as another clears, the subject is: %s", (level, subject) => {
  const other = finding("OTHER", { level, title: "Other", headline: "db1 is off", lines: [] });
  const [, ...later] = messages({ findings: (ms) => [ms < 60_000 ? finding("HOST_SILENT") : other] });
  expect(later.map((news) => notification(sender, news).subject)).toEqual([`[berth shop] ${subject}`]);
});
