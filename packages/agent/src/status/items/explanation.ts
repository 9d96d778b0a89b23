/** The API items of `berth explain`. They are sent as JSON, so their field names are fixed. */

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

export interface ExplanationItem {
  readonly guest: string;
  readonly host: string;
  readonly runs: "yes" | "no" | "unknown";
  readonly conclusion: string;
  /** The first check whose verdict is `no`. Null if the guest runs there. */
  readonly decided_by: string | null;
  readonly steps: readonly ExplainStep[];
  /** For a guest that runs on no host: the obstacle on each host. */
  readonly nowhere?: readonly Obstacle[];
  readonly blind_spots: readonly string[];
}
