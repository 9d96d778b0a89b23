/** What the page is made of, and what several of its parts need, worked out once. */
import type { DeferredChange } from "@berth/p2p/agent-notice";
import type { ExplanationItem, FindingItem, GuestItem, PeerItem } from "../../status/items/status-items.ts";
import type { JudgedStatus } from "../../status/views/status-item.ts";
import type { StoryEntry } from "./outages.ts";

/** One agent's answers at one moment. */
export interface PageInput {
  readonly status: JudgedStatus;
  readonly guests: readonly GuestItem[];
  readonly peers: readonly PeerItem[];
  readonly pending: readonly DeferredChange[];
  /** Of all journals that are known here. */
  readonly entries: readonly StoryEntry[];
  /** Why a guest is, or is not, where it is. */
  readonly explain: (guest: string) => ExplanationItem | undefined;
  /** The guest that the reader asks about. */
  readonly asked?: string;
}

/** The same, looked at. */
export interface PageFacts extends PageInput {
  /** Copies that Berth protects, and those that run twice. */
  readonly copies: readonly GuestItem[];
  readonly names: ReadonlySet<string>;
  readonly running: ReadonlySet<string>;
  /** The most pressing first. */
  readonly found: readonly FindingItem[];
  /** The one that the verdict tells; undefined where all is well. */
  readonly first: FindingItem | undefined;
}

const order: readonly FindingItem["level"][] = ["now", "itself", "today", "note"];

/** @returns what follows from the answers */
export function pageFacts(input: PageInput): PageFacts {
  const copies = input.guests.filter((copy) => copy.protected || copy.duplicate);
  const found = [...input.status.findings].sort((a, b) => order.indexOf(a.level) - order.indexOf(b.level));
  const [first] = found;
  return {
    ...input,
    copies,
    found,
    // What is always so must not hide what is new, nor keep a wall amber.
    first: first?.level === "note" ? undefined : first,
    names: new Set(copies.map(({ name }) => name)),
    running: new Set(copies.filter(({ state }) => state === "running").map(({ name }) => name)),
  };
}
