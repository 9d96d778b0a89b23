/** Which checks of a start the disks of a guest that is off must pass, by what a command does with them. */
export const diskUses = {
  /** A newer overlay may be one that somebody has built on a template, and a copy takes nothing from it. */
  copy: { writes: false, checksOverlays: false, mayBeIncomplete: false },
  move: { writes: false, checksOverlays: true, mayBeIncomplete: false },
  change: { writes: true, checksOverlays: true, mayBeIncomplete: false },
  /** A revert discards the latest state, so that may be incomplete or in an unrecorded overlay. */
  revert: { writes: true, checksOverlays: false, mayBeIncomplete: true },
} as const;

export type DiskUse = keyof typeof diskUses;
