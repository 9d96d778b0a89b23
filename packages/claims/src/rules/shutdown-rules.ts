/** The decisions of a shutdown and of maintenance (protocol, steps 21 and 22). They are part of `rules.ts`. */
export const shutdownRules = Object.freeze({
  /** While the quorum may be leaving, no host powers off before the guests of the other departing hosts are off. */
  waitsForOthers: (mayQuorumLeave: boolean): boolean => mayQuorumLeave,
  /** A voter that powers off arranges long leases for the hosts that stay, if they would lose the quorum. */
  coversOthers: (hasDependents: boolean): boolean => hasDependents,
  /** A voter that has just booted does not yet keep the quorum for hosts that have booted too, such as its own. */
  reliesOnVoter: (withholdsLeases: boolean): boolean => !withholdsLeases,
  /** The former lease of a rebooted host can end later at one voter, which until then is no part of its quorum. */
  reportsWaitingHost: (isHostWaiting: boolean): boolean => isHostWaiting,
  /** The long leases delay failover, so they end once the quorum is back. */
  endsCover: (isQuorumBack: boolean): boolean => isQuorumBack,
  /** The first lease after a boot shows that the quorum is back, unless one of its voters is about to leave. */
  trustsFirstLease: (isVoterLeaving: boolean): boolean => !isVoterLeaving,
  /** Voters refuse a long lease before the ordinary one, and may leave before the next regular request. */
  asksWithFirstLease: (lacksLongLease: boolean): boolean => lacksLongLease,
  /** A new boot tells the voters that the previous one has returned its long lease. */
  repeatsLeaseReturn: (isEarlierBoot: boolean): boolean => isEarlierBoot,
  /** A guest stops after the guests that start after it. */
  awaitsDependents: (running: number): boolean => running > 0,
  /** Without a configured timeout, a guest that shuts down is not powered off while it still writes. */
  awaitsWrites: (isDefaultTimeout: boolean): boolean => isDefaultTimeout,
  /** A paused guest cannot react to its power button, so it is resumed first. */
  resumesFirst: (hasExecuted: boolean): boolean => hasExecuted,
  /** A host that boots ends a shutdown from before its boot: the power is back. */
  endsAtBoot: (predatesBoot: boolean): boolean => predatesBoot,
  /** Only the run that has the maintenance slot changes it, and another run takes it only while it is free. */
  mayWriteSlot: (isSameRun: boolean, takesFreeSlot: boolean): boolean => isSameRun || takesFreeSlot,
});
