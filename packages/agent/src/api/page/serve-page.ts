import { hash } from "node:crypto";
import type { ServerResponse } from "node:http";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { timelineEntries } from "../../status/incidents/incidents.ts";
import { explainGuest } from "../../status/views/explain-guest.ts";
import { guestItems, guestItemsByName } from "../../status/views/fleet-guests.ts";
import { peerItems } from "../../status/views/fleet-hosts.ts";
import { changesElsewhere } from "../../status/views/waiting-changes.ts";
import { agentStatus } from "../agent-status.ts";
import { withPeerEvents } from "../event-query.ts";
import type { RunningAgent } from "../running-agent.ts";
import { explainedMax } from "./guest-map.ts";
import { pageScript, pageStyle } from "./page-assets.ts";
import type { PageInput } from "./page-facts.ts";
import { statusPage } from "./status-page.ts";

/** Allows only the page's own script and style sheet, no forms that post elsewhere, and no framing. */
const contentPolicy =
  "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/** How far back events are shown, so that an outage during the night is still visible in the morning. */
const historyMs = 24 * 3_600_000;

/** Anybody may request the page, so its requests must not multiply the work of other hosts. */
const patience = { maxAgeMs: 5_000, waitMs: 600 };

interface Asset {
  readonly type: string;
  readonly text: string;
}

const assets: ReadonlyMap<string, Asset> = new Map([
  [`page-${digest(pageStyle)}.css`, { type: "text/css", text: pageStyle }],
  [`page-${digest(pageScript)}.js`, { type: "text/javascript", text: pageScript }],
]);
const [style = "", script = ""] = assets.keys();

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
  const asset = assets.get(name);
  const { type, text } = asset ?? {
    type: "text/html",
    text: statusPage(await pageInput(agent, query), { style, script }),
  };
  response.writeHead(200, {
    "content-type": `${type}; charset=utf-8`,
    "content-length": Buffer.byteLength(text),
    "cache-control": asset === undefined ? "no-store" : "public, max-age=31536000, immutable",
    "content-security-policy": contentPolicy,
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    "cross-origin-resource-policy": "same-origin",
  });
  response.end(text);
}

async function pageInput(agent: RunningAgent, query: URLSearchParams): Promise<PageInput> {
  const snapshot = agent.snapshot();
  const sinceMs = snapshot.wallClockMs - historyMs;
  const requestedGuest = query.get("guest") ?? "";
  const known = guestItemsByName(snapshot);
  const promised = [...known].flatMap(([name, copies]) => (copies[0]?.protected ? name : []));
  const shown = new Set(
    [requestedGuest, ...(promised.length <= explainedMax ? promised : [])].filter((name) => known.has(name)),
  );
  const events = agent.events(0, sinceMs);
  return {
    details: (await agent.details?.of([...shown], snapshot, patience)) ?? [],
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
    entries: timelineEntries(snapshot, events, sinceMs),
    explain: (guest) => explainWhereItIs(snapshot, guest),
    ...(requestedGuest !== "" && { requestedGuest }),
  };
}

function explainWhereItIs(snapshot: AgentSnapshot, guest: string) {
  const copies = guestItemsByName(snapshot).get(guest) ?? [];
  const host = (copies.find(({ state }) => state === "running") ?? copies[0])?.host ?? undefined;
  return explainGuest(snapshot, guest, host) ?? explainGuest(snapshot, guest);
}
