import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { readRebuild } from "@berth/fleet/membership/rebuild-files";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { Rebuild } from "@berth/records/rebuild/rebuild";
import { creationTag } from "./creation-tag.ts";

/** A rebuild changes the tag, because the guests that were created before it may have run without leaving a register. */
export function currentCreationTag(guest: string, members: MemberDocument, rebuild: Rebuild | undefined): string {
  return creationTag(rebuild === undefined ? guest : `${guest}/${rebuild.epoch}`, members);
}

/** @throws AgentError FLEET_ABSENT, FLEET_INVALID */
export function tagForNewGuest(guest: string, stateDir: string): string {
  return currentCreationTag(guest, openFleetHome(stateDir).members, readRebuild(stateDir));
}
