/** What one run of one bundle works with, and what all runs of a policy gather together. */

import type { EnvironmentPromise } from "@berth/model";
import type { EnvironmentSink } from "../guest-environments/environment-promises.ts";
import type { Bundle } from "../syntax/ast.ts";
import type { ClassScope } from "./class-table.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import type { NamedTexts } from "./named-texts.ts";
import type { PolicyValue } from "./policy-value.ts";
import type { PromiseRound } from "./run-promise.ts";

/** What a run of the policy gathers besides variables and classes. */
export interface RunSink extends EnvironmentSink {
  readonly reports: string[];
  /** Promises already carried out, as CFEngine's locks have it: the same promise twice acts once. */
  readonly done: Set<string>;
  /** Guests whose conditions held for a while only. */
  readonly passing: Map<string, EnvironmentPromise>;
  /** What is promised where this host is not meant. */
  readonly guarded: {
    readonly guests: Map<string, EnvironmentPromise>;
    readonly calls: BundleCall[];
    readonly done: Set<string>;
  };
}

/** One run of one bundle. */
export interface BundleRun {
  readonly state: EvaluationState;
  readonly sink: RunSink;
  readonly bundle: Bundle;
  /** Qualified: `default:main`. */
  readonly scope: string;
  readonly classes: ClassScope;
  /** `$(this.bundle)` and what else is the same for all its promises. */
  readonly specials: NamedTexts | undefined;
  /** Bundles around this one. */
  readonly depth: number;
  /** What the caller's `useresult` gets: index to text. */
  readonly results: Map<string, string>;
  /** Whether nothing in it had to be changed, as far as that is known without changing anything, and how far it came. */
  readonly outcome: { isKept: boolean; isAborted: boolean; cameToGuests: boolean };
  /** Guests whose conditions held before the last pass, by name. */
  readonly earlyGuests: Map<string, PromiseRound>;
}

/** A bundle that is to run, with its arguments. */
export interface BundleCall {
  readonly bundle: Bundle;
  readonly args: readonly PolicyValue[];
  /** The caller's classes, for `inherit => "true"`. */
  readonly inherited?: ClassScope;
  readonly depth: number;
}

/** What came of a bundle. */
export interface BundleResult {
  /** What it reported to its caller, index to text. */
  readonly results: ReadonlyMap<string, string>;
  readonly isKept: boolean;
}

/** Runs another bundle. */
export type BundleCaller = (call: BundleCall) => BundleResult;
