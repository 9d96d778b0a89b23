/** What the last host of a fleet may hand to libvirt, which checks no guest's state before a start. */

export interface ReplicaEvidence {
  /** The storage's own verdict, which knows nothing of what a disconnected peer has written. */
  readonly isUpToDate: boolean;
  readonly isInSync: boolean;
  /** Whether the guest's last run was on this host. */
  readonly ranHere: boolean;
}

/** Whether this host's replica has the guest's last writes, and so may be promoted at every later start. */
export function mayPromoteAlone({ isUpToDate, isInSync, ranHere }: ReplicaEvidence): boolean {
  return isUpToDate && (isInSync || ranHere);
}
