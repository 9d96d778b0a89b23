import type { EnvironmentPromise } from "@berth/model";
import type { EnvironmentSink } from "../guest-environments/environment-promises.ts";
import type { Bundle } from "../syntax/ast.ts";
import type { Bindings } from "./bindings.ts";
import type { ClassScope } from "./class-table.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import type { PolicyValue } from "./policy-value.ts";
import type { PromiseIteration } from "./run-promise.ts";

export interface RunSink extends EnvironmentSink {
  readonly reports: string[];
  /** Keys of the promises already executed. As with CFEngine's promise locks, a repeated promise takes effect once. */
  readonly done: Set<string>;
  /** Guests whose conditions were true in an early pass but not in the last. */
  readonly earlyPassGuests: Map<string, EnvironmentPromise>;
  /** Guests and bundle calls behind guards or conditions that are false on this host. */
  readonly guarded: {
    readonly guests: Map<string, EnvironmentPromise>;
    readonly calls: BundleCall[];
    readonly done: Set<string>;
  };
}

export interface BundleRun {
  readonly state: EvaluationState;
  readonly sink: RunSink;
  readonly bundle: Bundle;
  /** Qualified bundle name, such as `default:main`. */
  readonly scope: string;
  readonly classes: ClassScope;
  /** Special variables that are the same for all promises of the bundle, such as `$(this.bundle)`. */
  readonly specials: Bindings | undefined;
  readonly depth: number;
  /** Values returned to the caller's `useresult`, by index. */
  readonly results: Map<string, string>;
  /**
   * `isKept` means that the bundle needs no repair, as far as evaluation alone can tell. `reachedGuests` means that the
   * run got as far as the `guest_environments` promises.
   */
  readonly outcome: { isKept: boolean; isAborted: boolean; reachedGuests: boolean };
  /** Guests whose conditions were true before the last pass, by name. */
  readonly earlyGuests: Map<string, PromiseIteration>;
}

export interface BundleCall {
  readonly bundle: Bundle;
  readonly args: readonly PolicyValue[];
  /** The caller's classes, for `inherit => "true"`. */
  readonly inherited?: ClassScope;
  readonly depth: number;
}

export interface BundleResult {
  readonly results: ReadonlyMap<string, string>;
  readonly isKept: boolean;
}

export type BundleCaller = (call: BundleCall) => BundleResult;
