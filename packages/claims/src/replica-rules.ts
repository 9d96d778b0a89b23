/** The decisions of `replicas.ts` that safety depends on: protocol, step 20. */
export const replicaRules = {
  /** A guest starts only on a replica that the record counts as current. */
  mayStart: (isCurrent: boolean): boolean => isCurrent,
  /** Only the owner, under a lease, says which replica is current. */
  mayRecord: (isEntitled: boolean): boolean => isEntitled,
  /** Writes continue without the peer only when a majority has the version of the mark. */
  answersHandler: (isChosen: boolean): boolean => isChosen,
  /** A mark of an earlier claim does not count: an owner in between may have cleared it in a record that no majority got. */
  isOwnMark: (isOfThisClaim: boolean): boolean => isOfThisClaim,
  /** The storage calls no handler for a disk that fails while it is connected, so the owner marks what it sees. */
  marksObserved: (): boolean => true,
  /** Only a replica that the latest record calls stale gives way after a split brain. */
  discards: (isStale: boolean, isLatest: boolean): boolean => isStale && isLatest,
  /** `reset-quorum` may have lost the version of a mark. */
  survivesReset: (mayBeReset: boolean): boolean => !mayBeReset,
  /** Releases up to 0.2.0 drop the version when they write the register. */
  trustsWithoutVersion: (): boolean => false,
  /** A migration's destination may lack writes, and not know it yet, once the source has marked its replica. */
  migrates: (hasSoleReplica: boolean): boolean => !hasSoleReplica,
};
