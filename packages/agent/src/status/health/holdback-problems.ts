import { type HoldbackState, listPaths } from "@berth/claims";

/** Describes the writes that this host's dead-man holds back, the guests that wait for that, and what ends it. */
export function holdbackProblems(holdback: HoldbackState | undefined): readonly string[] {
  if (holdback === undefined) return [];
  const { guests, bystanders, working, isFenced } = holdback;
  const names = (list: readonly { readonly guest: string }[]) => list.map(({ guest }) => guest).join(", ");
  const paused = bystanders.length === 0 ? [] : [`paused until the storage is reachable again: ${names(bystanders)}`];
  if (guests.length === 0) return paused;
  const leaked = guests.filter(({ state }) => state === "leaked");
  const spared = working.length === 0 ? "" : ` after you have shut down ${working.join(", ")}`;
  return [
    `blocks ${listPaths(guests.flatMap(({ paths }) => paths))} to hold back the last writes of ${names(guests)}`,
    isFenced
      ? `was fenced, and starts no guests until it has rebooted: reboot it${spared}`
      : "the writes and the guests continue when the lease returns",
    ...paused,
    ...(leaked.length === 0
      ? []
      : [`a path was open, so check the disks of ${names(leaked)} if they have failed over`]),
  ];
}
