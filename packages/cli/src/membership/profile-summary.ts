import { grantMs, type Profile, profiles } from "@berth/claims";

/** Describes in two lines what a profile tolerates and costs, and the alternatives to it. */
export function profileSummary(profile: Profile): string {
  const other = profile.name === profiles.standard.name ? profiles["lan-guarded"] : profiles.standard;
  return [
    `Profile ${profile.name} rides out ${seconds(toleratedMs(profile))} without a network, and begins a failover after ${seconds(grantMs(profile))}.`,
    `With profile ${other.name}, these are ${seconds(toleratedMs(other))} and ${seconds(grantMs(other))}. With a second network, losing either one pauses no guest.`,
  ].join("\n");
}

/** An interruption can begin just before one renewal and end just after another, which costs two renewal periods. */
function toleratedMs({ fenceMs, renewMs }: Profile): number {
  return fenceMs - 2 * renewMs;
}

function seconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
}
