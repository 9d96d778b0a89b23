/** The dialogs that list, restore and test the backups of present and former guests. */
import { berth, job, messageOf, needsRoot } from "./agent.ts";
import { confirmCommand } from "./command-dialog.ts";
import { button, dialog, element } from "./elements.ts";

interface Backup {
  readonly name: string;
  readonly created_at: string;
  readonly state: string;
  readonly guest_id: string | null;
  readonly of_present_guest: boolean;
}

/** Returns a button that closes the dialog before it acts. */
type Leave = (label: string, act: () => unknown) => HTMLButtonElement;

interface Listing<Item> {
  readonly title: string;
  readonly words: readonly string[];
  readonly operands: readonly string[];
  readonly none: string;
  rows(items: Item[], leave: Leave): (readonly (Node | string)[])[];
  /** What follows the rows. */
  more?(items: Item[], leave: Leave): HTMLElement[];
  buttons?(leave: Leave): HTMLElement[];
}

async function showList<Item>({ title, words, operands, none, rows, more, buttons }: Listing<Item>): Promise<void> {
  const leave: Leave = (label, act) =>
    button(label, () => {
      shown.close();
      act();
    });
  const list = element("div", { role: "status" }, "Loading…");
  const shown = dialog(title, [list], buttons?.(leave) ?? []);
  shown.showModal();
  try {
    const invocation = { words: [...words, "--output=json"], operands, needsRoot: needsRoot("restore") };
    const { items } = JSON.parse(await berth(invocation, { err: "message" }));
    const found = rows(items, leave);
    list.replaceChildren(
      ...(found.length === 0 ? [none] : found.map((row) => element("p", { className: "actions" }, ...row))),
      ...(more?.(items, leave) ?? []).map((each) => element("p", { className: "actions" }, each)),
    );
  } catch (error) {
    list.textContent = messageOf(error);
  }
}

/**
 * @param formerId lists only the backups of this former guest
 * @param ofOthers lists the backups of all other guests that have had the name
 */
export function showBackups(guest: string, formerId?: string, ofOthers = false): Promise<void> {
  const row = ({ name, created_at, state, of_present_guest: isPresent }: Backup, leave: Leave) => {
    const placeholder = isPresent ? "None: the guest itself is replaced" : "None: it returns under its name";
    const buttons = [
      leave("Restore", () =>
        confirmCommand(`Restore ${guest}`, () => job("restore", ["restore", `--backup=${name}`], guest), [
          { name: "--as", label: "As a copy named", placeholder },
        ]),
      ),
      leave("Test", () =>
        confirmCommand("Test the backup", () => job("test-backup", ["backup", "test", `--backup=${name}`], guest)),
      ),
    ];
    for (const each of buttons) each.disabled = state === "damaged";
    return [element("b", {}, new Date(created_at).toLocaleString()), state, ...buttons];
  };
  const isListed = ({ guest_id: id, of_present_guest: isPresent }: Backup) =>
    formerId === undefined ? isPresent !== ofOthers : id === formerId || id === null;
  const isOfPresent = formerId === undefined && !ofOthers;
  return showList<Backup>({
    title: ofOthers ? `Backups of earlier guests named ${guest}` : `Backups of ${guest}`,
    words: ["backup", "list"],
    operands: [guest],
    none: `${guest} has no backups.`,
    rows: (backups, leave) =>
      backups
        .filter(isListed)
        .map((backup) => row(backup, leave))
        .reverse(),
    more: (backups, leave) =>
      isOfPresent && !backups.every(isListed)
        ? [leave("Earlier guests of this name", () => showBackups(guest, undefined, true))]
        : [],
    buttons: (leave) =>
      !isOfPresent
        ? []
        : [
            leave("Back up now", () =>
              confirmCommand(`Back up ${guest}`, () => job("back-up", ["backup", "create"], guest)),
            ),
            leave("Undo the last restore", () =>
              confirmCommand("Undo the restore", () => job("restore", ["restore", "--undo"], guest)),
            ),
          ],
  });
}

export function showFormerGuests(): Promise<void> {
  return showList<{ readonly name: string; readonly id: string }>({
    title: "Former guests",
    words: ["get", "former-guests"],
    operands: [],
    none: "No deleted guest has left disks or backups.",
    rows: (guests, leave) =>
      guests.map(({ name, id }) => [element("b", {}, name), id, leave("Backups", () => showBackups(name, id))]),
  });
}
