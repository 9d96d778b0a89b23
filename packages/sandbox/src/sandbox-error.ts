/** Stable codes of {@link SandboxError}; the messages are free to change. */
export type SandboxErrorCode =
  /** The plan names a timing profile that does not exist. */
  | "USAGE"
  /** The simulation has no such host. */
  | "NOT_FOUND"
  /** A simulation failed to start, or did not reach the expected state. */
  | "SIMULATION_FAILED"
  /** No simulation is running in the given directory, or (SIMULATION_RUNS) one is already running there. */
  | "SIMULATION_ABSENT"
  | "SIMULATION_RUNS";

export class SandboxError extends Error {
  readonly code: SandboxErrorCode;
  readonly remedy?: string;

  constructor(
    code: SandboxErrorCode,
    message: string,
    options: { readonly cause?: unknown; readonly remedy?: string } = {},
  ) {
    super(message, { cause: options.cause });
    this.name = "SandboxError";
    this.code = code;
    if (options.remedy !== undefined) this.remedy = options.remedy;
  }
}
