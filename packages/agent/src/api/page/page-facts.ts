import type { DeferredChange } from "@berth/p2p/agent-notice";
import type { DetailsItem } from "../../operations/fleet-details.ts";
import type { TimelineEntry } from "../../status/incidents/outages.ts";
import type { EventItem, ExplanationItem, FindingItem, GuestItem, PeerItem } from "../../status/items/status-items.ts";
import type { StatusWithFindings } from "../../status/views/status-item.ts";

export interface PageInput {
  readonly status: StatusWithFindings;
  readonly guests: readonly GuestItem[];
  readonly peers: readonly PeerItem[];
  readonly pending: readonly DeferredChange[];
  /** Events from this host's event log and from those that peers shared. */
  readonly entries: readonly TimelineEntry[];
  readonly explain: (guest: string) => ExplanationItem | undefined;
  readonly requestedGuest?: string;
  readonly details?: readonly DetailsItem[];
  /** The events of all hosts that concern a guest, oldest first. */
  readonly eventsOf?: (guest: string) => readonly EventItem[];
}

export interface PageFacts extends PageInput {
  /** Copies of protected guests and of guests in split brain. */
  readonly copies: readonly GuestItem[];
  readonly names: ReadonlySet<string>;
  readonly running: ReadonlySet<string>;
  /** The findings, most urgent first. */
  readonly findings: readonly FindingItem[];
  /** The finding shown in the banner. Undefined if all is well. */
  readonly first: FindingItem | undefined;
}

const order: readonly FindingItem["level"][] = ["now", "itself", "today", "note"];

export function pageFacts(input: PageInput): PageFacts {
  const copies = input.guests.filter((copy) => copy.protected || copy.duplicate);
  // `berth status` counts some notes as needing attention, and the page must agree with it.
  const findings = input.status.findings
    .map((finding) =>
      finding.level === "note" && finding.needs_look ? { ...finding, level: "today" as const } : finding,
    )
    .sort((a, b) => order.indexOf(a.level) - order.indexOf(b.level));
  const [first] = findings;
  return {
    ...input,
    copies,
    findings,
    // Other notes describe lasting conditions, which must not keep the banner amber.
    first: first?.level === "note" ? undefined : first,
    names: new Set(copies.map(({ name }) => name)),
    running: new Set(copies.filter(({ state }) => state === "running").map(({ name }) => name)),
  };
}
