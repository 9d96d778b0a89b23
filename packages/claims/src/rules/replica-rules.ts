/** The decisions of `replicas.ts` that safety depends on: protocol, step 20. */
export const replicaRules = {
  /** A guest starts only on a replica that its state record lists as current. */
  mayStart: (isCurrent: boolean): boolean => isCurrent,
  /** Only the owner, under a lease, records which replica is current. */
  mayRecord: (isEntitled: boolean): boolean => isEntitled,
  /** Writes continue without the peer only when a majority has the version of the record that marks the peer stale. */
  answersHandler: (isChosen: boolean): boolean => isChosen,
  /** An earlier claim's stale mark does not count: a later owner may have cleared it without reaching a majority. */
  isOwnMark: (isOfThisClaim: boolean): boolean => isOfThisClaim,
  /** DRBD calls no handler for a disk that fails while connected, so the owner also marks observed failures. */
  marksObserved: (): boolean => true,
  /** After a split brain, a replica is discarded only if the latest record marks it stale. */
  discards: (isStale: boolean, isLatest: boolean): boolean => isStale && isLatest,
  /** A record from before a `reset-quorum` is not trusted: the reset may have lost a later stale mark's version. */
  survivesReset: (mayBeReset: boolean): boolean => !mayBeReset,
  /** A record is not trusted if the register has no version, which releases up to 0.2.0+500fbbe drop on writing. */
  trustsWithoutVersion: (): boolean => false,
  /** No live migration once the peer is marked stale: the destination may lack writes without knowing it yet. */
  migrates: (hasSoleReplica: boolean): boolean => !hasSoleReplica,
};
