/** The API items of `berth explain`. They are sent as JSON, so their field names are fixed. */

/** One check of whether a guest can run on a host, with its result. */
export interface ExplainStep {
  readonly check: string;
  readonly verdict: "yes" | "no" | "unknown";
  readonly text: string;
}

/** What keeps a guest that runs nowhere from running on `hosts`. */
export interface Obstacle {
  readonly hosts: readonly string[];
  readonly why: string;
}

/** Why a guest does or does not run on one host. */
export interface ExplanationItem {
  readonly guest: string;
  readonly host: string;
  /** Whether the guest runs on that host, as far as is known. */
  readonly runs: "yes" | "no" | "unknown";
  /** A one-sentence summary. */
  readonly conclusion: string;
  /** The first check whose verdict is `no`. Null if the guest runs there. */
  readonly decided_by: string | null;
  readonly steps: readonly ExplainStep[];
  /** For a guest that runs on no host: the obstacle on each host. */
  readonly nowhere?: readonly Obstacle[];
  /** What the responding host cannot know about the other host. */
  readonly blind_spots: readonly string[];
}
