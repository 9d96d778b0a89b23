export interface VsphereDeadlines {
  readonly requestMs: number;
  readonly queryMs: number;
  readonly taskMs: number;
  /** Timeout of tasks that write a whole disk or a guest's memory. */
  readonly bulkTaskMs: number;
}

export const defaultDeadlines: VsphereDeadlines = {
  // A busy vCenter may need half of this time to list its guests.
  requestMs: 60_000,
  queryMs: 300_000,
  taskMs: 120_000,
  bulkTaskMs: 3_600_000,
};
