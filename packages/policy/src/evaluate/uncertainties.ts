import type { Diagnostic, SourcePosition } from "@berth/model";

/** A value that cf-agent can compute but Berth cannot, or a fault in the data that the policy reads. */
export interface Uncertainty {
  /** Description that completes the message "this depends on ...". */
  readonly what: string;
  readonly position: SourcePosition;
  /** For a data fault: the diagnostic to report if a guest depends on the data. */
  readonly fault?: Pick<Diagnostic, "code" | "severity">;
}

/** A promise that uses an uncertain class, variable or handle becomes uncertain too, as does what it defines. */
export class Uncertainties {
  readonly classes = new Map<string, Uncertainty>();
  /** Keyed by qualified name, without indices. */
  readonly variables = new Map<string, Uncertainty>();
  readonly handles = new Map<string, Uncertainty>();
  /** Set if a module that Berth does not run could define any class. */
  module: Uncertainty | undefined;
  #recorded: Uncertainty | undefined;

  /** Records that the current promise depends on an uncertainty. */
  record(uncertainty: Uncertainty | undefined): void {
    if (this.#recorded === undefined || uncertainty?.fault?.severity === "error") this.#recorded = uncertainty;
  }

  /** Returns the first uncertainty, unless an error overrides it. Called bundles are tracked separately. */
  recordedDuring(evaluate: () => void): Uncertainty | undefined {
    const outer = this.#recorded;
    this.#recorded = undefined;
    evaluate();
    const recorded = this.#recorded;
    this.#recorded = outer;
    return recorded;
  }
}
