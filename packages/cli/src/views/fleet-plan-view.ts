import type { FleetPlan, PlannedGuest } from "@berth/agent/status/views/fleet-plan";
import { formatCount } from "@berth/model";
import type { ListView } from "../output/list-view.ts";

/** @param without the hosts assumed lost; if empty, each row assumes the loss of that guest's own host */
export function fleetPlanView({ voters }: FleetPlan, without: readonly string[]): ListView<PlannedGuest> {
  const hostText = (next: string) => (voters.left < voters.needed ? `${next} (needs quorum)` : next);
  return {
    kind: "FleetPlanList",
    columns: [
      { title: "GUEST", cell: ({ guest }) => guest },
      { title: "NOW", cell: ({ now }) => now },
      {
        title: without.length > 0 ? "THEN ON" : "IF THAT IS LOST",
        cell: ({ next }) => (next === null ? "nowhere" : hostText(next)),
      },
      { title: "WHY", cell: ({ why }) => why },
    ],
    name: ({ guest }) => `guest/${guest}`,
    json: ({ guest, now, host, next, why }) => ({ name: guest, now, host, next, reason: why }),
  };
}

export function fleetPlanNotes({ guests, voters, hasPins }: FleetPlan, without: readonly string[]): readonly string[] {
  const stranded = guests
    .filter(({ next, isStopped, awaitsConfirmation }) => next === null && !isStopped && !awaitsConfirmation)
    .map(({ guest }) => guest);
  const pinned = guests.filter(({ awaitsConfirmation }) => awaitsConfirmation).map(({ guest }) => guest);
  const { left, needed, total } = voters;
  const isStopped = left < needed;
  return [
    ...(without.length > 0 && guests.length === 0
      ? [`No guest would have to move without ${without.join(", ")}.`]
      : []),
    ...(stranded.length > 0
      ? [`${formatCount(stranded.length, "guest")} that no other host could run: ${some(stranded)}.`]
      : []),
    ...(pinned.length > 0
      ? [`${formatCount(pinned.length, "pinned guest")} would not fail over: ${some(pinned)}.`]
      : []),
    ...(isStopped
      ? [
          `${left} of ${formatCount(total, "voter")} would be left and ${needed} are needed: every ${hasPins ? "unpinned " : ""}guest would be paused, and none would fail over.`,
        ]
      : []),
  ];
}

function some(names: readonly string[]): string {
  return names.length <= 10 ? names.join(", ") : `${names.slice(0, 10).join(", ")} and ${names.length - 10} more`;
}
