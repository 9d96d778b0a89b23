export interface VsphereDeadlines {
  /** For one request, from connecting to the end of its response. */
  readonly requestMs: number;
  /** For all pages of one query. */
  readonly queryMs: number;
  readonly taskMs: number;
  /** For tasks that write a whole disk or a guest's memory. */
  readonly bulkTaskMs: number;
}

export const defaultDeadlines: VsphereDeadlines = {
  // A busy vCenter may take half of it to list guests.
  requestMs: 60_000,
  queryMs: 300_000,
  taskMs: 120_000,
  bulkTaskMs: 3_600_000,
};
