/** Having nothing to do counts as success, and so do pending changes unless `--detailed-exitcode` is given. */
export const exitCodes = {
  fine: 0,
  error: 1,
  /** Changes pending or promises not kept; only with `--detailed-exitcode`. */
  changes: 2,
  agentUnreachable: 3,
  notFound: 4,
  notAuthorised: 5,
  refusedForSafety: 6,
  /** `EX_USAGE` of BSD's sysexits(3). */
  usage: 64,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];
