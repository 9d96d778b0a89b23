/**
 * The policy XML that was last applied, and the hypervisor's resulting definition. While both are unchanged, nothing
 * needs to be done, however differently they are written. The record is stored, so its field names are fixed.
 */
export interface AppliedDefinition {
  /** The policy's definition, as {@link statedText} returns it. */
  readonly stated: string;
  /** The persistent definition, read back immediately after it was applied. */
  readonly applied: string;
  /** Set if `stated` and `applied` were compared and nothing differs, not even a disk's image. Absent if unknown. */
  readonly inSync?: true;
  /** Absent if the definition has not changed since the guest was started. */
  readonly running?: RunningDefinition;
}

/** The definition with which a guest was started, recorded while a newer one awaits the next start. It is stored. */
export interface RunningDefinition {
  /** The hypervisor's ID of the guest's run, or -1 if it has none. */
  readonly run: number;
  readonly definition: string;
  /** Live changes that were rejected or are not yet complete, each with the reason. Only a withheld one is repeated. */
  readonly tried: Readonly<Record<string, string>>;
}

/**
 * The value in `tried` of a change that is attempted again, because it was withheld or because the operator has
 * repeated its command. It is stored, so it is fixed.
 */
export const withheldChange = "it waited for another guest to release the disk";

/** The hypervisor's normalized form of the policy's XML: what it would store if that XML were defined. */
export interface NormalizedDefinition {
  /** The normalized current policy. @default the XML as written */
  readonly now?: string;
  /** The normalized policy that was last applied. @default the XML as written */
  readonly before?: string;
  readonly refused?: string;
}

export interface DefinitionRecords {
  readonly applied: ReadonlyMap<string, AppliedDefinition>;
  /** Empty in a dry run, which must not define anything. The policy versions are then compared as written. */
  readonly readings: ReadonlyMap<string, NormalizedDefinition>;
}
