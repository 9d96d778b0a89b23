/** The decisions about writes that the dead-man holds back (protocol, step 28). They are part of `rules.ts`. */
export const lateWriteRules = Object.freeze({
  /**
   * Only an owner can learn that no other host has run the guest. A killed guest could be released under the next lease
   * before its writes have been sent, whereas a frozen one waits for them. Any other guest's writes need the reset.
   */
  holdsBack: (isOwned: boolean, isFrozen: boolean): boolean => isOwned && isFrozen,
  /** The guest counts as stopped only while a recent check has found all its paths blocked. */
  isHeldBack: (isBlocked: boolean, checkUntilMs: number, nowMs: number): boolean => isBlocked && nowMs < checkUntilMs,
  /** A write may have passed while a path was open, so blocking that path again does not make the guest count. */
  hasLeaked: (wasHeld: boolean, isOpen: boolean): boolean => wasHeld && isOpen,
  /** A lease of the same incarnation proves that no other host has started the guest (step 8). */
  mayRelease: (isLeased: boolean, isFenced: boolean): boolean => isLeased && !isFenced,
  /** Peers take a new incarnation as proof that the old one's writes are gone, which only a reboot ensures. */
  mayRejoin: (holdsWrites: boolean): boolean => !holdsWrites,
  /** A fenced host is of no use until it has rebooted, but a reset must not end guests that still work. */
  resetsAfterFence: (workingGuests: number): boolean => workingGuests === 0,
  /** An unlisted guest on a blocked path is frozen, because its requests would time out. */
  freezesBystander: (usesBlockedPath: boolean): boolean => usesBlockedPath,
});
