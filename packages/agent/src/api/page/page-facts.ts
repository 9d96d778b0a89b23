import type { DeferredChange } from "@berth/p2p/agent-notice";
import type { GuestDetails } from "../../guests/guest-calls.ts";
import type { DetailsItem } from "../../operations/fleet-details.ts";
import { policyCauses } from "../../status/findings/policy-causes.ts";
import type { Outage } from "../../status/incidents/outages.ts";
import type { JobItem } from "../../status/items/job-items.ts";
import type { EventItem, ExplanationItem, FindingItem, GuestItem, PeerItem } from "../../status/items/status-items.ts";
import type { StatusWithFindings } from "../../status/views/status-item.ts";
import { type Survival, survivalOf } from "../../status/views/survival.ts";
import type { PageLoad } from "./recent-load.ts";

export interface PageInput {
  readonly status: StatusWithFindings;
  readonly guests: readonly GuestItem[];
  readonly peers: readonly PeerItem[];
  readonly pending: readonly DeferredChange[];
  /** The newest outages in this host's event log and in those that peers shared. */
  readonly outages: readonly Outage[];
  readonly explain: (guest: string) => ExplanationItem | undefined;
  readonly query: URLSearchParams;
  readonly jobs: readonly JobItem[];
  readonly details: ReadonlyMap<string, DetailsItem>;
  readonly load: PageLoad;
  /** The events of all hosts that concern a guest, oldest first. */
  readonly eventsOf: (guest: string) => readonly EventItem[];
}

export interface PageFacts extends PageInput {
  /** Copies of protected guests and of guests in split brain. */
  readonly copies: readonly GuestItem[];
  readonly survival: ReadonlyMap<GuestItem, Survival>;
  /** The findings, most urgent first. */
  readonly findings: readonly FindingItem[];
  /** The finding that needs attention most. Undefined if all is well. */
  readonly first: FindingItem | undefined;
}

const order: readonly FindingItem["level"][] = ["now", "itself", "today", "note"];

export function pageFacts(input: PageInput): PageFacts {
  const copies = input.guests.filter((copy) => copy.protected || copy.duplicate);
  // `berth status` counts some notes as needing attention, and the page must agree with it.
  const findings = input.status.findings
    .flatMap((finding) => byCause(finding, input.status))
    .map((finding) =>
      finding.level === "note" && finding.needs_look ? { ...finding, level: "today" as const } : finding,
    )
    .sort((a, b) => order.indexOf(a.level) - order.indexOf(b.level));
  const [first] = findings;
  return {
    ...input,
    copies,
    findings,
    // Other notes describe lasting conditions, which must not ask for attention.
    first: first?.level === "note" ? undefined : first,
    survival: survivalOf(input.status, copies),
  };
}

/** Status has one finding for all warnings of the policy, which does not say what they are about. */
function byCause(finding: FindingItem, { policy }: StatusWithFindings): readonly FindingItem[] {
  if (finding.code !== "POLICY_FINDINGS" || policy.bad) return [finding];
  const { command: _, ...common } = finding;
  return policyCauses(policy.findings).map(({ headline, lines }) => ({ ...common, headline, lines }));
}

export function isOffOnPurpose({ state, stopped, promised, host, owner }: GuestItem): boolean {
  if (state === "paused") return promised === "suspended";
  // A guest without an owner shows as unknown while any host is unreachable.
  const isOff = state === "off" || (host === null && owner === null);
  return isOff && (stopped !== undefined || promised === "down" || promised === "delete");
}

export function usageOf({ name, host }: GuestItem, { details }: PageFacts): GuestDetails | undefined {
  const found = details.get(name);
  return found === undefined || "unknown" in found || (host !== null && found.host !== host) ? undefined : found;
}
