/** What `berth explain` is told of a guest and a host, as JSON has it. */

/** One question on the way to "does it run there", with its answer. */
export interface ExplainStep {
  readonly check: string;
  readonly verdict: "yes" | "no" | "unknown";
  readonly text: string;
}

/** What keeps a guest that runs nowhere from running on these hosts. */
export interface Obstacle {
  readonly hosts: readonly string[];
  readonly why: string;
}

/** Why a guest is, or is not, on one host. */
export interface ExplanationItem {
  readonly guest: string;
  readonly host: string;
  /** It executes there, as far as is known. */
  readonly runs: "yes" | "no" | "unknown";
  /** One sentence. */
  readonly conclusion: string;
  /** The check that decides: the first whose verdict is `no`; null where it runs. */
  readonly decided_by: string | null;
  readonly steps: readonly ExplainStep[];
  /** For a guest that runs on no host: what is in its way on each. */
  readonly nowhere?: readonly Obstacle[];
  /** What this host cannot know of the other one. */
  readonly blind_spots: readonly string[];
}
