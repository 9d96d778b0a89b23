/** Shows the agent's own status page inside Cockpit, and adds the buttons that the user may use. */
import { followTheme, keepFresh } from "@berth/agent/api/page/script";
import { cancelJob, migrate, showSnapshots } from "./actions.ts";
import { findAccess, job, needsRoot, read } from "./agent.ts";
import { showBackups, showFormerGuests } from "./backups.ts";
import { confirmCommand } from "./command-dialog.ts";
import { openDisplay, openSerial } from "./consoles.ts";
import { button, element } from "./elements.ts";
import {
  attachDevice,
  bringUp,
  changeGuest,
  changeSettings,
  cloneGuest,
  createGuest,
  deleteGuest,
  detachDevice,
  renameGuest,
} from "./guest-forms.ts";
import { importGuest } from "./import-form.ts";

const retryMs = 3_000;

const command = (label: string) => (name: string) =>
  confirmCommand(`${label} ${name}`, () => ({ words: [label.toLowerCase()], operands: [name] }));

/** Each has the name of its guest command. */
const jobActions: Readonly<Record<string, readonly [kind: string, open: (name: string) => unknown]>> = {
  Create: ["new", createGuest],
  Import: ["import", importGuest],
  Change: ["set", changeGuest],
  Settings: ["set", changeSettings],
  Attach: ["attach", attachDevice],
  Detach: ["detach", detachDevice],
  "Bring up": ["set", bringUp],
  Clone: ["clone", cloneGuest],
  Rename: ["rename", renameGuest],
  Delete: ["delete", deleteGuest],
  Snapshots: ["create-snapshot", showSnapshots],
  Backups: ["back-up", showBackups],
  "Former guests": ["restore", showFormerGuests],
};
const rootActions = Object.entries(jobActions).flatMap(([name, [kind]]) => (needsRoot(kind) ? name : []));
const actions: Readonly<Record<string, (name: string) => unknown>> = {
  ...Object.fromEntries(["Start", "Stop", "Reboot", "Drain", "Undrain"].map((label) => [label, command(label)])),
  ...Object.fromEntries(Object.entries(jobActions).map(([name, [, open]]) => [name, open])),
  Reset: (name) => confirmCommand(`Reset ${name}`, () => ({ words: ["reboot", "--force", "--yes"], operands: [name] })),
  "Back up": (name) => confirmCommand(`Back ${name} up`, () => job("back-up", ["backup", "create"], name)),
  Cancel: cancelJob,
  Migrate: migrate,
  Console: openSerial,
  Display: openDisplay,
};

/** What the help desk gets for each action of the page. */
const operatorActions: Readonly<Record<string, string>> = {
  ...Object.fromEntries(["Start", "Stop", "Reboot", "Reset", "Console", "Display"].map((name) => [name, name])),
  Backups: "Back up",
};

/** A button carries its meaning in attributes, because a refresh patches it into the existing document. */
function actionButton(name: string, value: string): HTMLElement {
  const ariaLabel = name === "Former guests" ? name : `${name} ${value}`;
  return Object.assign(name === "Create" ? button(ariaLabel, null, "primary") : button(name, null), {
    name,
    value,
    ariaLabel,
  });
}

async function load(query: string): Promise<Document> {
  const { isMember, isRoot, isOperator } = await findAccess();
  const page = new DOMParser().parseFromString(await read(`/${query}`), "text/html");
  const offered = (name: string) => {
    if (isOperator) return operatorActions[name] ?? [];
    return name in actions && (isRoot || (isMember && !rootActions.includes(name))) ? name : [];
  };
  for (const slot of page.querySelectorAll<HTMLElement>("[data-actions]")) {
    const names = slot.dataset.actions?.split(",").flatMap(offered) ?? [];
    slot.append(...names.map((name) => actionButton(name, slot.dataset.subject ?? "")));
  }
  const limit = isMember
    ? "Creating, changing and deleting guests needs administrative access."
    : isOperator
      ? "You may start, stop, reboot and back up guests, and open their consoles."
      : "You are an observer.";
  if (!isRoot) page.querySelector("#guests h2")?.after(element("small", {}, limit));
  return page;
}

/** Cockpit keeps the fragment in its own address, so a reload shows the same view. */
const query = () => /\?.*/.exec(location.hash)?.[0] ?? "";

async function open(): Promise<void> {
  const page = await load(query()).catch(() => undefined);
  if (page !== undefined) {
    document.body.replaceChildren(...page.body.childNodes);
    document.addEventListener("click", ({ target }) => {
      if (target instanceof HTMLButtonElement) actions[target.name]?.(target.value);
    });
    return keepFresh({ load, query, setQuery: (next) => location.replace(`#/${next}`) });
  }
  const advice =
    "Either it does not run on this host, or you are neither in the group berth nor in its operator_group or observer_group, and have no administrative access. After you join a group, log in again.";
  const title = element("h1", { className: "pf-v6-c-title pf-m-2xl" }, "Berth's agent cannot be reached");
  document.body.replaceChildren(element("main", {}, title, element("p", {}, advice)));
  setTimeout(open, retryMs);
}

followTheme(() => localStorage.getItem("shell:style") ?? "auto");
void open();
