import { berth, items, job, messageOf } from "./agent.ts";
import { confirmCommand } from "./command-dialog.ts";
import { box, button, dialog, element } from "./elements.ts";

export async function migrate(guest: string): Promise<void> {
  const hosts = await items<{ name: string; state: string; hypervisor: boolean }>("/v1/hosts");
  const current = (await items<{ name: string; host: string }>("/v1/guests")).find(({ name }) => name === guest)?.host;
  const others = hosts.filter(({ name, state, hypervisor }) => hypervisor && state === "up" && name !== current);
  const choices = { "": "The best host", ...Object.fromEntries(others.map(({ name }) => [name, name])) };
  confirmCommand(`Migrate ${guest}`, () => ({ words: ["move"], operands: [guest] }), [
    { name: "--to", label: "To", choices },
  ]);
}

export async function showSnapshots(guest: string): Promise<void> {
  const change = (label: string, title: string, action: string, nameOf: () => string) =>
    button(label, () => {
      shown.close();
      confirmCommand(title, () => job(`${action}-snapshot`, ["snapshot", action], guest, nameOf()));
    });
  const field = element("input", { value: new Date().toISOString().replaceAll(/:|\.\d+/g, "") });
  const list = element("div", { role: "status" }, "Loading…");
  const create = change("Create", `Take a snapshot of ${guest}`, "create", () => field.value);
  const form = element("form", {}, element("label", {}, "New snapshot", box("pf-v6-c-form-control", field)));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    create.click();
  });
  const shown = dialog(`Snapshots of ${guest}`, [list, form], [create]);
  shown.showModal();
  try {
    const text = await berth({ words: ["snapshot", "list", "--output=json"], operands: [guest] }, { err: "message" });
    const snapshots: { name: string; created_at: string }[] = JSON.parse(text).items;
    const rows = snapshots.map(({ name, created_at }) =>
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

export function cancelJob(id: string): void {
  const status = element("p", { role: "status" }, "The job is undone if that is still safe, and otherwise continues.");
  const cancel = button("Cancel the job", async () => {
    cancel.disabled = true;
    status.textContent = await berth({ words: ["cancel"], operands: [id] }, { err: "message" }).then(
      () => "The job has ended.",
      messageOf,
    );
  });
  dialog(`Cancel job ${id}`, [status], [cancel]).showModal();
}
