import type { Evaluation, HostFacts } from "@berth/policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

export interface PolicyLoadInit {
  /** Policy files, each with its own `body common control`. If empty, the configured policy is loaded. */
  readonly files: readonly string[];
  readonly config: BerthConfig;
  /** `-D`: classes in addition to the hard and configured classes. */
  readonly classes?: readonly string[];
  /** `-N`: classes that stay false even if something defines them. */
  readonly negatedClasses?: readonly string[];
  /** `-b`: overrides the policy's bundle sequence. */
  readonly bundleSequence?: readonly string[];
  /** Whether the files may be fragments, for which missing definitions are only warnings. @default false */
  readonly mayBePart?: boolean;
  readonly openTexts?: ReadonlyMap<string, string>;
  /** Overrides for this host's facts, to evaluate a policy for another host. */
  readonly facts?: Partial<HostFacts>;
  /**
   * Keeps this thread responsive by evaluating slow policy, or policy that runs commands, in a worker. @default false
   */
  readonly othersWait?: boolean;
  /** With `othersWait`: this is a worker thread, which may be slow but must not hang. */
  readonly isOwnThread?: boolean;
  /** With `othersWait`: rejects with `EvaluationTooSlow` instead of using a worker. */
  readonly avoidsWorker?: boolean;
  /** The promises whose XML is checked. @default all */
  readonly checksOnly?: readonly string[] | undefined;
}

/** A policy as evaluated on this host. Do not act on its promises if `hasErrors` is true for its diagnostics. */
export interface PolicyLoad extends Omit<Evaluation, "sources"> {
  readonly sources: ReadonlyMap<string, string>;
}
