/** Which checks of a start the disks of a guest that is off must pass, by what a command does with them. */
export const diskUses = {
  /** A newer overlay may be one that somebody has built on a template, and a copy takes nothing from it. */
  copy: { writes: false, checksOverlays: false, mayBeDamaged: false },
  move: { writes: false, checksOverlays: true, mayBeDamaged: false },
  change: { writes: true, checksOverlays: true, mayBeDamaged: false },
  /** A revert discards the latest state, so that may be missing, incomplete or in an unrecorded overlay. */
  revert: { writes: true, checksOverlays: false, mayBeDamaged: true },
} as const;

export type DiskUse = keyof typeof diskUses;
