import { berth, type Invocation, messageOf, read } from "./agent.ts";
import { button, dialog, element } from "./elements.ts";

/** Shows the command's output as it arrives. @returns whether it succeeded */
async function runInto(output: HTMLElement, invocation: Invocation): Promise<boolean> {
  try {
    await berth(invocation, { err: "out" })
      .stream((text) => output.append(text))
      .input();
    return true;
  } catch (error) {
    if (output.textContent === "") output.append(messageOf(error));
    output.className = "failed";
    return false;
  }
}

/**
 * Shows the dry run of a command, and offers to run it only if that succeeds.
 * @param choice a field that the command depends on; each change repeats the dry run
 */
export function confirmCommand(title: string, invocationOf: () => Invocation, choice?: HTMLLabelElement): void {
  const body = element("div");
  dialog(title, ...(choice ? [choice] : []), body).showModal();
  const preview = async () => {
    const { words, operands } = invocationOf();
    const [plan, status] = [element("pre"), element("p", { role: "status" }, "Checking what would happen…")];
    const proceed = button(title, async () => {
      const output = element("pre");
      choice?.remove();
      proceed.remove();
      plan.replaceWith(output);
      status.textContent = "Running…";
      status.textContent = (await runInto(output, { words, operands })) ? "Done." : "The command failed.";
    });
    Object.assign(proceed, { disabled: true, className: "proceed" });
    body.replaceChildren(element("code", {}, ["berth", ...words, ...operands].join(" ")), plan, status, proceed);
    proceed.disabled = !(await runInto(plan, { words: [...words, "--dry-run"], operands }));
    status.textContent = proceed.disabled ? "This cannot be done now." : "This is a dry run. Nothing has changed yet.";
  };
  choice?.addEventListener("change", preview);
  void preview();
}

export async function migrate(guest: string): Promise<void> {
  const hosts: { name: string; state: string; hypervisor: boolean }[] = JSON.parse(
    await read("administrator", "/v1/hosts"),
  ).items;
  const names = hosts.flatMap(({ name, state, hypervisor }) => (hypervisor && state === "up" ? name : []));
  const to = element(
    "select",
    {},
    element("option", { value: "" }, "the best host"),
    ...names.map((name) => element("option", {}, name)),
  );
  const invocation = () => ({ words: ["move", ...(to.value === "" ? [] : [`--to=${to.value}`])], operands: [guest] });
  confirmCommand(`Migrate ${guest}`, invocation, element("label", {}, "To ", to));
}

export async function showSnapshots(guest: string): Promise<void> {
  const change = (label: string, title: string, action: string, nameOf: () => string) =>
    button(label, () => {
      shown.close();
      confirmCommand(title, () => ({ words: ["snapshot", action, "--yes"], operands: [guest, nameOf()] }));
    });
  const field = element("input", { value: new Date().toISOString().replaceAll(/:|\.\d+/g, "") });
  const list = element("div", { role: "status" }, "Loading…");
  const create = change("Create", `Take a snapshot of ${guest}`, "create", () => field.value);
  const shown = dialog(
    `Snapshots of ${guest}`,
    list,
    element("p", { className: "actions" }, element("label", {}, "New snapshot ", field), create),
  );
  shown.showModal();
  try {
    const text = await berth({ words: ["snapshot", "list", "--output=json"], operands: [guest] }, { err: "message" });
    const items: { name: string; created_at: string }[] = JSON.parse(text).items;
    const rows = items.map(({ name, created_at }) =>
      element(
        "p",
        { className: "actions" },
        element("b", {}, name),
        new Date(created_at).toLocaleString(),
        change("Revert", `Revert ${guest}`, "revert", () => name),
        change("Delete", "Delete the snapshot", "delete", () => name),
      ),
    );
    list.replaceChildren(...(rows.length === 0 ? [`${guest} has no snapshots.`] : rows));
  } catch (error) {
    list.textContent = messageOf(error);
  }
}
