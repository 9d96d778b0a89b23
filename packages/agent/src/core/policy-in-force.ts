import { type Diagnostic, type EnvironmentPromise, formatPosition, type GuestPromise } from "@berth/model";

/** The policy in force, and what is wrong with a newer one. */
export interface PolicyInForce {
  /** Grows by one whenever another policy comes into force in this run of the agent; 0 while there is none. */
  readonly generation: number;
  /** sha-256 of the sources in force, hexadecimal; empty while there is none. */
  readonly digest: string;
  readonly files: readonly string[];
  /** RFC 3339; absent while there is none. */
  readonly since?: string;
  readonly promises: readonly EnvironmentPromise[];
  /** Promised on other hosts only: nothing is done about these here, and no second copy of them may start. */
  readonly guarded: readonly GuestPromise[];
  readonly classes: ReadonlySet<string>;
  /** Of the newest attempt to load; with an error among them the one before stays in force. */
  readonly diagnostics: readonly Diagnostic[];
  readonly bad: boolean;
}

/** Why the newest policy is not in force; undefined when it is. */
export function policyProblem({ bad, diagnostics }: PolicyInForce): string | undefined {
  const first = bad ? diagnostics.find(({ severity }) => severity === "error") : undefined;
  return first === undefined ? undefined : `${formatPosition(first.position)}: ${first.message}`;
}
