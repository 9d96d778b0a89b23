/**
 * The version of a guest's state record: its definition, the disks it writes and its firmware state. The record itself
 * travels between agents. Its version is part of the guest's register, so whoever wins a claim learns from a majority
 * which record a start requires.
 */
import type { HostId } from "./types.ts";

/** Ordered by `epoch`, then `serial`. */
export interface StateVersion {
  /** The claim under which the record was made. Never lower than its predecessor's, even after `reset-quorum`. */
  readonly epoch: number;
  readonly serial: number;
  /** The host that wrote the record, truncated to {@link hostLengthMax}. */
  readonly host: HostId;
}

/** Keeps a register's `runId` within the 512 characters that released agents accept. */
const hostLengthMax = 40;

export function versionHost(host: HostId): HostId {
  return host.slice(0, hostLengthMax);
}

export function compareStateVersions(a: StateVersion, b: StateVersion): number {
  return a.epoch - b.epoch || a.serial - b.serial || Number(a.host > b.host) - Number(a.host < b.host);
}

/** The version of a new record of `host` under the claim of `epoch`, above all of `known`. */
export function nextStateVersion(
  host: HostId,
  epoch: number,
  ...known: readonly (StateVersion | undefined)[]
): StateVersion {
  const versions = known.filter((version) => version !== undefined);
  return {
    epoch: Math.max(epoch, ...versions.map((version) => version.epoch)),
    serial: Math.max(0, ...versions.map((version) => version.serial)) + 1,
    host: versionHost(host),
  };
}

/** Whether a host whose newest record is `held` may start a guest whose register names `required`. */
export function isRecordCurrent(held: StateVersion | undefined, required: StateVersion | undefined): boolean {
  return required === undefined || (held !== undefined && compareStateVersions(held, required) >= 0);
}

/** What a register requires of the record of its guest's former name. */
export interface FormerName {
  /** Truncated if it is long. */
  readonly name: string;
  matches(name: string): boolean;
  readonly version: StateVersion;
  /** Whether the record of the register's own name must also have reached the register's version. */
  readonly alsoOwn: boolean;
}

/**
 * Returns a version that the record of a guest's former name must have reached, in place of the guest's own. That record
 * then says which version of the guest's own is its last. No host's name begins with a slash.
 */
export function versionUnder(name: string, version: StateVersion): StateVersion {
  // The guest was claimed under that name but not recorded, so its last record is still that of the name before.
  const before = formerNameIn(version);
  const { epoch, serial } = before?.version ?? version;
  return { epoch, serial, host: versionHost(`/${before?.name ?? name}`) };
}

/**
 * Returns what the first claim under a new name requires. If an earlier guest has left a higher version in that name's
 * register, any record of that guest would satisfy the former name's too, so the result states both.
 * @param inherited a result of {@link versionUnder}
 */
export function versionAfterRename(own: StateVersion | undefined, inherited: StateVersion): StateVersion {
  if (own === undefined || formerNameIn(own) !== undefined || !isRecordCurrent(own, inherited)) return inherited;
  return { ...own, host: versionHost(`//${inherited.epoch}.${inherited.serial}${inherited.host}`) };
}

export function formerNameIn(required: StateVersion | undefined): FormerName | undefined {
  if (required?.host.startsWith("/") !== true) return undefined;
  const [, epoch = required.epoch, serial = required.serial, name = ""] =
    /^(?:\/\/(\d+)\.(\d+))?\/(.*)$/s.exec(required.host) ?? [];
  const isTruncated = required.host.length === hostLengthMax;
  return {
    name,
    matches: (other) => (isTruncated ? other.startsWith(name) : other === name),
    version: { epoch: Number(epoch), serial: Number(serial), host: "" },
    alsoOwn: required.host.startsWith("//"),
  };
}
