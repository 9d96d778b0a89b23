/** The commands for the disks that deleted guests have kept. */
import type { Guest } from "../oracle/model.ts";
import { deleteDisks } from "./guest-steps.ts";
import { hasIds, isFree, type Situation, type StepKind } from "./step.ts";

function oldestKept({ model, guest: name }: Situation): Guest | undefined {
  return [...model.kept].find((guest) => guest.name === name && guest.id !== undefined && !guest.isForgotten);
}

const ofKeptGuest = {
  topic: "former guests",
  handlesData: true,
  weight: 6,
  hasDryRun: true,
  isOffered: hasIds,
  more: (at: Situation) => oldestKept(at)?.id ?? "",
} as const;

const isSettled = (at: Situation) =>
  at.model.isCalm && !at.model.halfDeleted.has(at.guest) && oldestKept(at) !== undefined;

export const formerGuestSteps: readonly StepKind[] = [
  {
    ...ofKeptGuest,
    line: "delete {guest} --disks --yes --id (the oldest former guest)",
    applies: (at) => isSettled(at) && at.model.deleted.get(at.guest) !== oldestKept(at),
    job: (at) => ({ kind: "delete", guest: at.guest, disks: true, id: oldestKept(at)?.id }),
    effect: (at) => deleteDisks(at.model, oldestKept(at) as Guest),
  },
  {
    ...ofKeptGuest,
    line: "restore {guest} --yes --kept-disks --as {clone} --id (the oldest former guest)",
    applies: (at) => isSettled(at) && isFree(at.model, at.clone),
    // A UUID may come from a name that was used again.
    mayRefuse: /has the UUID of that/,
    job: (at) => ({ kind: "restore", guest: at.guest, as: at.clone, kept_disks: true, id: oldestKept(at)?.id }),
    effect(at) {
      const guest = oldestKept(at) as Guest;
      at.model.reinstate(guest, at.clone);
      at.model.change(at.clone, { hostClass: "any", isDown: true, buildsDisk: false });
      guest.isBuilt = false;
    },
  },
];
