/** A failure of the simulated host, which the code under test must handle like an I/O error. */
export class PortError extends Error {
  readonly code = "OPERATION_FAILED";
}
