import type { Diagnostic, SourcePosition } from "@berth/model";

/** Something that cf-agent knows and Berth does not, or a fault in the data that the policy reads. */
export interface Uncertainty {
  /** Completes "this depends on". */
  readonly what: string;
  readonly position: SourcePosition;
  /** For a fault: what to report where a guest depends on it. */
  readonly fault?: Pick<Diagnostic, "code" | "severity">;
}

/** What is in doubt. A promise that asks for any of it is in doubt too, and so is what that promise defines. */
export class Uncertainties {
  readonly classes = new Map<string, Uncertainty>();
  /** By qualified name, without indices. */
  readonly variables = new Map<string, Uncertainty>();
  readonly handles = new Map<string, Uncertainty>();
  /** A command that may define any class. */
  module: Uncertainty | undefined;
  #met: Uncertainty | undefined;

  /** The promise that is being evaluated has asked for it. */
  meet(doubt: Uncertainty | undefined): void {
    if (this.#met === undefined || doubt?.fault?.severity === "error") this.#met = doubt;
  }

  /** The first doubt that one promise meets, those in the bundles that it calls left out. */
  metBy(evaluate: () => void): Uncertainty | undefined {
    const outer = this.#met;
    this.#met = undefined;
    evaluate();
    const met = this.#met;
    this.#met = outer;
    return met;
  }
}
