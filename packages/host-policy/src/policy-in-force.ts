import { type Diagnostic, type EnvironmentPromise, formatPosition, type GuestPromise } from "@berth/model";

export interface PolicyInForce {
  /** Increments whenever a new policy becomes active in this agent run; 0 while there is no policy. */
  readonly generation: number;
  /** Hexadecimal SHA-256 of the active policy's sources; empty while there is no policy. */
  readonly digest: string;
  readonly files: readonly string[];
  /** When the policy became active (RFC 3339); absent while there is no policy. */
  readonly since?: string;
  readonly promises: readonly EnvironmentPromise[];
  /** Guests promised only on other hosts. This host does not manage them, but must not start a second copy. */
  readonly guarded: readonly GuestPromise[];
  readonly classes: ReadonlySet<string>;
  /** Diagnostics of the latest load attempt. If they include an error, the previous policy stays active. */
  readonly diagnostics: readonly Diagnostic[];
  readonly bad: boolean;
}

export function policyProblem({ bad, diagnostics }: PolicyInForce): string | undefined {
  const first = bad ? diagnostics.find(({ severity }) => severity === "error") : undefined;
  return first === undefined ? undefined : `${formatPosition(first.position)}: ${first.message}`;
}
