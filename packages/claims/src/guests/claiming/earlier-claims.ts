/** Collects what this host knows of a guest's claims beside its register, from which a reset may have removed them. */

import { versionHost } from "../../base/state-version.ts";
import type { GuestId } from "../../base/types.ts";
import type { EarlierClaims } from "../../claimant/dependencies.ts";
import type { ControllerContext } from "../context.ts";

export function earlierClaims(context: ControllerContext, guest: GuestId): EarlierClaims {
  const { all, gossip, membership, rules, self } = context;
  const g = all.get(guest);
  const rebuilt = g?.promise?.epochFloor ?? 0;
  if (g === undefined || rules.epochFloor(membership.config) === 0) return { epoch: rebuilt };
  // A copy that is adopted from gossip mode continues this host's own run.
  const isOwnRun = g.claim.is === "adopting" && g.known?.owner === self;
  const [running] = [...gossip.store.guest(guest)]
    .filter(([host, { owner, mode, state }]) => owner === host && mode === "quorum" && state === "running")
    .map(([host, { epoch }]) => ({ epoch, serial: 0, host: versionHost(host) }))
    .sort((a, b) => b.epoch - a.epoch);
  return { epoch: Math.max(rebuilt, isOwnRun ? 0 : (g.known?.epoch ?? 0)), lastRun: running };
}
