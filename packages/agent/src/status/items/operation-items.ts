/** A long operation, as derived from the state of its kind. It is sent as JSON, so its field names are fixed. */
export interface OperationItem {
  readonly kind: "job" | "drain" | "migration" | "maintenance" | "shutdown";
  /** Unique within its kind: a job's id, a migration's guest, or else the host. */
  readonly id: string;
  /** The command that starts such an operation, as typed after `berth` and without options. */
  readonly command: string;
  /** The host that does the work. */
  readonly host: string;
  /** The guests that it works on or waits for. */
  readonly guests: readonly string[];
  /** `waiting`: something else must happen first. `undone`: it has ended without a change. */
  readonly state: "running" | "waiting" | "done" | "undone" | "failed";
  /** What it does or waits for now, or why it did not complete. Empty if there is nothing to add. */
  readonly detail: string;
  /** The completed fraction. Null if it is unknown. */
  readonly progress: number | null;
  /** Known only for jobs. */
  readonly started_at: string | null;
}

export function isOpen({ state }: Pick<OperationItem, "state">): boolean {
  return state === "running" || state === "waiting";
}
