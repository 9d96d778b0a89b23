/** Compares the ids that Berth shows with the model's guests. */
import type { Guest, Model } from "./model.ts";

export interface ListedGuest {
  readonly guest: string;
  readonly id: string | null;
}

export interface ListedFormerGuest {
  readonly id: string;
  readonly kept_disks: readonly string[];
  readonly backups: number | null;
}

export class GuestIds {
  readonly #model: Model;
  readonly #owners = new Map<string, Guest>();

  constructor(model: Model) {
    this.#model = model;
  }

  /** Learns the id of each guest that has run, and describes those that have changed or were used before. */
  compare(listed: readonly ListedGuest[]): string[] {
    return [...this.#model.guests.values()].flatMap((guest) => {
      const { name, host, isUnpromised } = guest;
      if (host === undefined || isUnpromised || this.#model.busy.has(name)) return [];
      const id = listed.find((each) => each.guest === name)?.id;
      // Until a host has the guest's first record, it shows only the tag with which the id begins.
      if (!id?.includes(".")) return guest.isRunning ? `${name} runs, and has no id` : [];
      if ((this.#owners.get(id) ?? guest) !== guest) return `${name} has the id ${id} of another guest`;
      guest.id ??= id;
      this.#owners.set(guest.id, guest);
      return guest.id === id ? [] : `the id of ${name} has changed from ${guest.id} to ${id}`;
    });
  }
}

/** Describes where `berth get former-guests` differs from the model. */
export function misreportedFormerGuests(model: Model, listed: readonly ListedFormerGuest[]): string[] {
  const itemOf = (guest: Guest) => listed.find(({ id }) => id === guest.id);
  const present = [...model.guests.values()].filter((guest) => !guest.isUnpromised && itemOf(guest));
  const former = model.formerGuests().filter(({ id, name }) => id !== undefined && !model.halfDeleted.has(name));
  return [
    ...present.map(({ name }) => `the present ${name} is listed as a former guest`),
    ...former.flatMap((guest) => {
      const { kept_disks: disks = [], backups = 0 } = itemOf(guest) ?? {};
      const own = model.backups.filter((backup) => backup.guest === guest);
      const lasting = own.filter((backup) => !model.mayExpire(backup));
      const isCounted = !model.hasBackups || (backups !== null && backups >= lasting.length && backups <= own.length);
      const [top] = guest.terms.disks.get("vda")?.files ?? [];
      const lacksDisk = model.kept.has(guest) && !guest.isForgotten && top?.startsWith("/") && !disks.includes(top);
      const subject = `the former ${guest.name} (${guest.id}) is listed`;
      return [
        ...(isCounted ? [] : [`${subject} with ${backups} backups instead of ${own.length}`]),
        ...(lacksDisk ? [`${subject} without its kept disk ${top}`] : []),
      ];
    }),
  ];
}
