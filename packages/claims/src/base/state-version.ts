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

/**
 * Returns a version that the record of a guest's former name must have reached, in place of the guest's own. That record
 * then says which version of the guest's own is its last. No host's name begins with a slash.
 */
export function versionUnder(name: string, { epoch, serial }: StateVersion): StateVersion {
  return { epoch, serial, host: versionHost(`/${name}`) };
}
