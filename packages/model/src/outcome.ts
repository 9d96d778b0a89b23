/**
 * Result of a promise in one convergence run, in CFEngine's terms.
 * - `kept`: no change was needed.
 * - `repaired`: changed to the promised state.
 * - `failed`: the repair failed or could not be attempted.
 * - `denied`: refused for safety.
 * - `skipped`: not evaluated in this run (`ifelapsed`, `depends_on`, dry run, warn only).
 */
export type Outcome = "kept" | "repaired" | "failed" | "denied" | "skipped";
