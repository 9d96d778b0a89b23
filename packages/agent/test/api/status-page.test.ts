import { describe, expect, it } from "vitest";
import { escaped, html, prose } from "../../src/api/page/markup.ts";
import { type PageInput, pageFacts } from "../../src/api/page/page-facts.ts";
import { outages, type TimelineEntry } from "../../src/status/incidents/outages.ts";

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
    expect(one).toMatchObject({ main: "h3 became unreachable", moved: 2, startMs: 1000, endMs: 6500 });
  });

  it("separate an outage from the ordinary agent start before it", () => {
    const start = [entry("h1", -9, "LIFE_BEGINS"), entry("h1", -5, "CLAIMED", { guest: "web1" })];
    expect(outages([...start, ...takeover]).map(({ main, moved }) => `${main} ${moved}`)).toEqual([
      "h3 became unreachable 2",
      "The agent of h1 started 0",
    ]);
  });

  it("split at a quiet minute, and list the newest outage first", () => {
    const back = entry("h1", 90, "PEER_UP", { host: "h3" });
    expect(outages([...takeover, back]).map(({ main }) => main)).toEqual([
      "h3 is reachable again",
      "h3 became unreachable",
    ]);
  });
});

it.each([true, false])(
  "puts a note into the banner exactly if status says that it needs attention (%s)",
  (needs_look) => {
    const input = { guests: [], status: { findings: [{ level: "note", needs_look }] } } as unknown as PageInput;
    expect(pageFacts(input).first !== undefined).toBe(needs_look);
  },
);
