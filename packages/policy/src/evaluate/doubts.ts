import type { Diagnostic, SourcePosition } from "@berth/model";

/** Something that cf-agent knows and Berth does not, or a fault in the data that the policy reads. */
export interface Doubt {
  /** Completes "this depends on". */
  readonly what: string;
  readonly position: SourcePosition;
  /** For a fault: what to report where a guest depends on it. */
  readonly fault?: Pick<Diagnostic, "code" | "severity">;
}

/** What is in doubt. A promise that asks for any of it is in doubt too, and so is what that promise defines. */
export class Doubts {
  readonly classes = new Map<string, Doubt>();
  /** By qualified name, without indices. */
  readonly variables = new Map<string, Doubt>();
  readonly handles = new Map<string, Doubt>();
  /** A command that may define any class. */
  module: Doubt | undefined;
  #met: Doubt | undefined;

  /** The promise that is being evaluated has asked for it. */
  meet(doubt: Doubt | undefined): void {
    if (this.#met === undefined || doubt?.fault?.severity === "error") this.#met = doubt;
  }

  /** The first doubt that one promise meets, those in the bundles that it calls left out. */
  metBy(evaluate: () => void): Doubt | undefined {
    const outer = this.#met;
    this.#met = undefined;
    evaluate();
    const met = this.#met;
    this.#met = outer;
    return met;
  }
}
