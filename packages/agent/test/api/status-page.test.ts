import { describe, expect, it } from "vitest";
import { buildSnapshot, oneHost } from "../../../../test/support/snapshot-builder.ts";
import { escaped, html, prose } from "../../src/api/page/markup.ts";
import { type PageInput, pageFacts } from "../../src/api/page/page-facts.ts";
import { policyCauses } from "../../src/status/findings/policy-causes.ts";
import { incidentItem, isIncident } from "../../src/status/incidents/incidents.ts";
import { outages, type TimelineEntry } from "../../src/status/incidents/outages.ts";
import type { GuestItem } from "../../src/status/items/status-items.ts";
import { guestItems } from "../../src/status/views/fleet-guests.ts";
import { statusItem } from "../../src/status/views/status-item.ts";
import { survivalOf } from "../../src/status/views/survival.ts";

const entry = (by: string, seconds: number, code: string, about: Partial<TimelineEntry> = {}): TimelineEntry => ({
  by,
  code,
  ms: seconds * 1000,
  level: "info",
  ...about,
});

describe("markup", () => {
  it("escapes every interpolated value except other markup", () => {
    const name = `"><script>'&`;
    expect(html`<p title="${name}">${name}${false}${undefined}${[html`<b>${1}</b>`, "<"]}</p>`.text).toBe(
      `<p title="${escaped(name)}">${escaped(name)}<b>1</b>&lt;</p>`,
    );
    expect(escaped(name)).toBe("&quot;&gt;&lt;script&gt;&#39;&amp;");
    expect(prose("type `virsh <x>` there").text).toBe("type <code>virsh &lt;x&gt;</code> there");
  });
});

describe("outage timelines", () => {
  const takeover = [
    entry("h1", 1, "PEER_DOWN", { host: "h3", level: "warning" }),
    entry("h2", 1.2, "PEER_DOWN", { host: "h3", level: "warning" }),
    entry("h2", 6, "CLAIMED", { guest: "web3" }),
    entry("h1", 6.1, "CLAIMED", { guest: "web6" }),
    entry("h2", 6.5, "GUEST_RESUMED", { guest: "web3" }),
  ];

  it("merge the events of several hosts into one outage, without duplicate steps", () => {
    const [one, ...rest] = outages(takeover);
    expect(rest).toEqual([]);
    expect(one?.steps.map(({ text }) => text)).toEqual([
      "h3 became unreachable",
      "h2 took over web3",
      "h1 took over web6",
      "web3 runs on h2",
    ]);
    expect(one).toMatchObject({ main: "Failover: h3 became unreachable", moved: 2, startMs: 1000, endMs: 6500 });
  });

  it("separate an outage from the ordinary agent start before it", () => {
    const start = [entry("h1", -9, "LIFE_BEGINS"), entry("h1", -5, "CLAIMED", { guest: "web1" })];
    expect(outages([...start, ...takeover]).map(({ main, moved }) => `${main} ${moved}`)).toEqual([
      "Failover: h3 became unreachable 2",
      "The agent of h1 started 0",
    ]);
  });

  const policy = entry("h1", 0, "POLICY_IN_FORCE");
  const down = entry("h1", 9, "PEER_DOWN", { host: "h3", level: "warning" });
  const started = entry("h3", 12, "LIFE_BEGINS");
  const migrated = ["MOVED", "CLAIMED"].map((code) => entry("h2", 5, code, { guest: "web3" }));
  const created = entry("h2", 10, "CLAIMED", { guest: "b", epoch: 1 });

  it.each<[string, boolean, TimelineEntry[]]>([
    [
      "Maintenance of h3; 1 guest moved",
      false,
      [entry("h3", 1, "MAINTENANCE", { host: "h3" }), ...migrated, { ...down, level: "info" }],
    ],
    ["Job: berth clone a b", false, [entry("h1", 1, "JOB", { command: "clone a b" }), created]],
    [
      "Job: berth clone a c",
      false,
      [entry("h1", 1, "JOB", { command: "clone a c", text: "reworded" }), { ...created, epoch: 1, text: "reworded" }],
    ],
    ["Live migration; 1 guest moved", false, migrated],
    ["Restart of the agent on h3", false, [down, started]],
    ["h3 became unreachable", true, [down, started, entry("h3", 12, "UNCLEAN_STOP", { level: "warning" })]],
    ["Shutdown of the fleet", true, [entry("h1", 1, "SHUTDOWN_BEGINS", { level: "warning" }), down]],
    ["Failover: h3 became unreachable; 2 guests started again", true, [...takeover, created]],
  ])("are named after their cause: %s", (title, isReported, entries) => {
    const newest = outages([policy, ...entries], 1);
    expect(newest.map((each) => [incidentItem(each).title, isIncident(each)])).toEqual([[title, isReported]]);
  });

  it("split at a quiet minute, and list the newest outage first", () => {
    const back = entry("h1", 90, "PEER_UP", { host: "h3" });
    expect(outages([...takeover, back]).map(({ main }) => main)).toEqual([
      "h3 is reachable again",
      "Failover: h3 became unreachable",
    ]);
  });
});

it.each([true, false])(
  "puts a note into the summary exactly if status says that it needs attention (%s)",
  (needs_look) => {
    const input = {
      guests: [],
      status: { ...statusItem(oneHost(), []), findings: [{ level: "note", needs_look }] },
    } as unknown as PageInput;
    expect(pageFacts(input).first !== undefined).toBe(needs_look);
  },
);

it("reports a missing fence once per store, without the path of the pushed policy", () => {
  const warning = (guest: string, store: string) => ({
    severity: "warning",
    code: "DISK_NO_FENCE",
    place: "/var/lib/berth/pushed-policy/files/c846b9cf79fdde68/site.cf:3:1",
    message: `${guest} writes to ${store}/${guest}.qcow2: it is unsafe`,
    guest,
    disk: `${store}/${guest}.qcow2`,
  });
  expect(policyCauses([warning("a", "/srv/nas"), warning("b", "/srv/san"), warning("c", "/srv/nas")])).toEqual([
    {
      headline: expect.stringContaining("/srv/nas has no fence"),
      lines: [expect.stringMatching(/^site.cf:3:1: .* of c$/)],
      summary: expect.stringMatching(/^\/srv\/nas has no fence .* a and c; see docs\/fencing.md$/),
    },
    {
      headline: expect.stringContaining("/srv/san has no fence"),
      lines: [expect.stringContaining("b.qcow2")],
      summary: expect.any(String),
    },
  ]);
});

const ready = { ready: ["h2"], unknown: [], obstacles: [] };

it.each<[string, string, Partial<GuestItem>, Record<string, number>?]>([
  ["yes", "another host is ready", {}],
  ["no", "its host is needed for the quorum", {}, { h3: 60 }],
  ["yes", "it needs no quorum", { mode: "gossip" }, { h3: 60 }],
  ["no", "it is held", { held_until: "2030-01-01T00:00:00Z" }],
  ["no", "no host is ready", { failover: { ...ready, ready: [] } }],
  ["unknown", "a host has not answered", { failover: { ...ready, ready: [], unknown: ["h2"] } }],
])("whether a guest survives its host is %s if %s", (verdict, _, change, silent = {}) => {
  const snapshot = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1" }, silent });
  const copies = guestItems(snapshot).map((copy) => ({ ...copy, failover: ready, ...change }));
  expect([...survivalOf(statusItem(snapshot, []), copies).values()]).toMatchObject([{ verdict }]);
});
