import { hash } from "node:crypto";
import type { ServerResponse } from "node:http";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { explainGuest } from "../../status/views/explain-guest.ts";
import { guestItems, guestItemsByName } from "../../status/views/fleet-guests.ts";
import { peerItems } from "../../status/views/fleet-hosts.ts";
import { memoizePerSnapshot } from "../../status/views/memoize.ts";
import { changesElsewhere } from "../../status/views/waiting-changes.ts";
import { agentStatus } from "../agent-status.ts";
import { withPeerEvents } from "../event-query.ts";
import type { RunningAgent } from "../running-agent.ts";
import { selectRows } from "./data-table.ts";
import { guestTable } from "./guest-table.ts";
import { pageScript, pageStyleGzip } from "./page-assets.ts";
import { type PageFacts, type PageInput, pageFacts } from "./page-facts.ts";
import { noLoad, RecentLoad } from "./recent-load.ts";
import { RecentOutages } from "./recent-outages.ts";
import { statusPage } from "./status-page.ts";

/** Allows only the page's own script and style sheet, no forms that post elsewhere, and no framing. */
const contentPolicy =
  "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/** How far back events are shown, so that an outage during the night is still visible in the morning. */
const historyMs = 24 * 3_600_000;

/** Anybody may request the page, so its requests must not multiply the work of other hosts. */
const patience = { maxAgeMs: 5_000, waitMs: 600 };

/** In a larger fleet, only the guests that are shown are asked for their use of CPU and memory. */
const detailedMax = 100;

/** The socket and the port have different views of the agent, and so of its events. */
const recentOutages = memoizePerSnapshot((_agent: RunningAgent) => new RecentOutages());
const recentLoad = memoizePerSnapshot((load: NonNullable<RunningAgent["load"]>) => new RecentLoad(load));

const style = `page-${digest(pageStyleGzip)}.css`;
const script = `page-${digest(pageScript)}.js`;

function digest(text: string): string {
  return hash("sha256", text, "hex").slice(0, 12);
}

/** File names of the style sheet and the script. They contain a content hash. */
export const assetNames = [style, script];

export async function sendPage(
  name: string,
  query: URLSearchParams,
  response: ServerResponse,
  agent: RunningAgent,
): Promise<void> {
  const isCompressed = name === style && /\bgzip\b/.test(String(response.req.headers["accept-encoding"]));
  const [type, content] =
    name === style
      ? ["text/css", await styleSheet(isCompressed)]
      : name === script
        ? ["text/javascript", pageScript]
        : ["text/html", statusPage(await collectFacts(agent, query), { style, script })];
  response.writeHead(200, {
    "content-type": `${type}; charset=utf-8`,
    "content-length": Buffer.byteLength(content),
    ...(isCompressed && { "content-encoding": "gzip", vary: "accept-encoding" }),
    "cache-control": type === "text/html" ? "no-store" : "public, max-age=31536000, immutable",
    "content-security-policy": contentPolicy,
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    "cross-origin-resource-policy": "same-origin",
  });
  response.end(content);
}

async function styleSheet(isCompressed: boolean): Promise<Buffer> {
  const bytes = Buffer.from(pageStyleGzip, "base64");
  return isCompressed ? bytes : (await import("node:zlib")).gunzipSync(bytes);
}

async function collectFacts(agent: RunningAgent, query: URLSearchParams): Promise<PageFacts> {
  const snapshot = agent.snapshot();
  const period = query.get("graphs") === "day" ? "day" : "hour";
  const loadOf = async (guests: readonly string[]) =>
    agent.load ? recentLoad(agent.load).of(snapshot, period, guests, patience.waitMs) : noLoad;
  const selected = guestItemsByName(snapshot).get(query.get("guest") ?? "") ?? [];
  const namesOf = (copies: PageFacts["copies"]) => [...new Set([...copies, ...selected].map(({ name }) => name))];
  const shown = (facts: PageFacts) => namesOf(selectRows(guestTable(facts), query).shown);
  const detailsOf = async (names: readonly string[]) => {
    const maxAgeMs = names.length > detailedMax ? 2 * patience.maxAgeMs : patience.maxAgeMs;
    const details = (await agent.details?.of(names, snapshot, { ...patience, maxAgeMs })) ?? [];
    return new Map(details.map((each) => [each.name, each]));
  };
  const order = query.get("guests") ?? "";
  let facts = pageFacts(pageInput(agent, snapshot, query));
  // What the guests are sorted by must be known for all of them, before it is known which ones are shown.
  if (/Disk|Network/.test(order)) facts = { ...facts, load: await loadOf([]) };
  if (/CPU|Memory/.test(order)) facts = { ...facts, details: await detailsOf(namesOf(facts.copies)) };
  const names = shown(facts);
  const needsAll = facts.copies.length <= detailedMax || query.get("hosts")?.endsWith("CPU");
  const [load, details] = await Promise.all([
    loadOf(names),
    facts.details.size > 0 ? facts.details : detailsOf(needsAll ? namesOf(facts.copies) : names),
  ]);
  return { ...facts, load, details };
}

function pageInput(agent: RunningAgent, snapshot: AgentSnapshot, query: URLSearchParams): PageInput {
  const sinceMs = snapshot.wallClockMs - historyMs;
  const events = agent.events(0, sinceMs);
  return {
    query,
    jobs: agent.jobs?.list.known() ?? snapshot.jobs ?? [],
    details: new Map(),
    load: noLoad,
    eventsOf: (guest) =>
      withPeerEvents(
        events.filter((event) => event.guest === guest),
        { guest, sinceId: 0, sinceMs, follow: false },
        snapshot,
      ),
    status: agentStatus(agent, snapshot),
    guests: guestItems(snapshot),
    peers: peerItems(snapshot),
    pending: [
      ...(snapshot.lastPass?.promises ?? []).flatMap(({ name, pending }) =>
        pending.map(({ what, why, tag }) => ({ name, what, why, tag })),
      ),
      ...[...changesElsewhere(snapshot).values()].flat(),
    ],
    outages: recentOutages(agent).of(snapshot, events, sinceMs),
    explain: (guest) => explainWhereItIs(snapshot, guest),
  };
}

function explainWhereItIs(snapshot: AgentSnapshot, guest: string) {
  const copies = guestItemsByName(snapshot).get(guest) ?? [];
  const host = (copies.find(({ state }) => state === "running") ?? copies[0])?.host ?? undefined;
  return explainGuest(snapshot, guest, host) ?? explainGuest(snapshot, guest);
}
