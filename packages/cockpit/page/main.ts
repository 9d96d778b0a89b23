/** Shows the agent's own status page inside Cockpit, and adds buttons to it for an administrator. */
import { keepFresh, show } from "@berth/agent/api/page/script";
import { confirmCommand, migrate, showSnapshots } from "./actions.ts";
import { findRole, type Role, read } from "./agent.ts";
import { openDisplay, openSerial } from "./consoles.ts";
import { element } from "./elements.ts";

const retryMs = 3_000;

const command = (label: string) => (name: string) =>
  confirmCommand(`${label} ${name}`, () => ({ words: [label.toLowerCase()], operands: [name] }));

const guestActions = {
  Start: command("Start"),
  Stop: command("Stop"),
  Reboot: command("Reboot"),
  Migrate: migrate,
  Snapshots: showSnapshots,
  Console: openSerial,
  Display: openDisplay,
};
const actions: Readonly<Record<string, (name: string) => unknown>> = {
  ...guestActions,
  Drain: command("Drain"),
  Undrain: command("Undrain"),
};

let selected = "";

/** The buttons carry their meaning in attributes, because a refresh patches them into the existing document. */
function buttons(labels: readonly string[], value: string): HTMLElement {
  return element(
    "p",
    { className: "actions" },
    ...labels.map((name) => element("button", { type: "button", name, value, ariaLabel: `${name} ${value}` }, name)),
  );
}

async function load(role: Role, guest: string): Promise<Document> {
  const page = new DOMParser().parseFromString(await read(role, `/?${new URLSearchParams({ guest })}`), "text/html");
  page
    .getElementById("top")
    ?.querySelector("time")
    ?.before(element("span", {}, `you are an ${role}`));
  if (role === "observer") return page;
  page.querySelector("footer p:last-child")?.firstChild?.remove();
  page.querySelector(".why.asked .so")?.after(buttons(Object.keys(guestActions), guest));
  for (const row of page.querySelectorAll(".map tr.up")) {
    const [host, state] = [row.querySelector("th")?.firstChild?.textContent?.trim() ?? "", row.querySelector(".how")];
    state?.append(buttons([state.textContent?.includes("drain") ? "Undrain" : "Drain"], host));
  }
  return page;
}

/** The status page selects a guest through its address, which belongs to Cockpit here. Undefined for other clicks. */
function clickedGuest(target: Element): string | undefined {
  if (target.closest(".why .close") !== null) return "";
  const link = target.closest("a")?.getAttribute("href") ?? "";
  if (link.startsWith("#why-")) return link.slice("#why-".length);
  return (
    new URLSearchParams(link).get("guest") ??
    target.closest(".map.l .quay li:not(:has(a))")?.firstChild?.textContent?.trim()
  );
}

function follow(role: Role): void {
  const refresh = async () => {
    const guest = selected;
    const page = await load(role, guest);
    if (guest === selected) show(page);
  };
  const select = (event: Event, guest: string) => {
    event.preventDefault();
    event.stopPropagation();
    selected = guest;
    // The page reports by itself when it is out of date.
    refresh().catch(() => {});
  };
  const onClick = (event: Event) => {
    const target = event.target as Element;
    const guest = clickedGuest(target);
    if (guest !== undefined) select(event, guest);
    else if (target instanceof HTMLButtonElement) actions[target.name]?.(target.value);
  };
  document.addEventListener("click", onClick, { capture: true });
  document.addEventListener("submit", (event) =>
    select(event, String(new FormData(event.target as HTMLFormElement).get("guest"))),
  );
  keepFresh(refresh);
}

async function open(): Promise<void> {
  const role = await findRole();
  const page = role && (await load(role, "").catch(() => undefined));
  if (role !== undefined && page !== undefined) {
    document.body.replaceChildren(...page.body.childNodes);
    return follow(role);
  }
  const advice =
    "Either it does not run on this host, or you are neither in the group berth nor in its observer_group. After you join a group, log in again.";
  document.body.replaceChildren(
    element(
      "main",
      { className: "absent" },
      element("h1", {}, "Berth's agent cannot be reached"),
      element("p", {}, advice),
    ),
  );
  setTimeout(open, retryMs);
}

void open();
