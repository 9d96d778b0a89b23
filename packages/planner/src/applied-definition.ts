/** What is remembered of a definition that policy changed, and what else is known of it beside what the hypervisor has now. */

/**
 * The policy's text that was put in force last, and what the hypervisor made of it. While both are still the same, nothing is to be done,
 * however differently the two are written.
 */
export interface AppliedDefinition {
  /** The text, as {@link statedText} gives it. */
  readonly stated: string;
  /** The definition for the next start, read back right after. */
  readonly applied: string;
  /** The two texts were compared, and not even a disk's image differs. Absent where that is not known. */
  readonly inSync?: true;
  /** Absent where the definition was not changed since the guest was started. */
  readonly running?: RunningDefinition;
}

/** The definition with which a guest was started that runs while a newer one waits. */
export interface RunningDefinition {
  /** The hypervisor's number of the run; -1 where it has none. */
  readonly run: number;
  readonly definition: string;
  /** What it was asked to take and did not, or not yet, each with the reason. None is asked for twice. */
  readonly tried: Readonly<Record<string, string>>;
}

/** How the hypervisor reads a text of policy: what it would write down if that were the definition. */
export interface DefinitionReading {
  /** The text of now. @default as it is written */
  readonly now?: string;
  /** The text that was applied last. @default as it is written */
  readonly before?: string;
  /** The hypervisor's reason why it takes no such definition. */
  readonly refused?: string;
}

/** What is known of the definitions of guests or networks, by name. */
export interface DefinitionKnowledge {
  readonly applied: ReadonlyMap<string, AppliedDefinition>;
  /** None in a dry run, which changes nothing: then the user's words are compared with the user's words. */
  readonly readings: ReadonlyMap<string, DefinitionReading>;
}
