import { berth, type Invocation, messageOf } from "./agent.ts";
import { box, button, dialog, element } from "./elements.ts";
import { type Field, fieldForm, type Values } from "./fields.ts";

/** Shows the command's output as it arrives. @returns whether it succeeded */
async function runInto(output: HTMLElement, invocation: Invocation): Promise<boolean> {
  try {
    await berth(invocation, { err: "out" })
      .stream((text) => output.append(text))
      .input(invocation.input);
    return true;
  } catch (error) {
    if (output.textContent === "") output.append(messageOf(error));
    return false;
  }
}

/** Removes the token of a job's plan from the output of its dry run, and returns the option that binds the job to it. */
function takePlan(output: Element | null): readonly string[] {
  const [line, token] = /^.* --plan (\S+)$\n?/m.exec(output?.textContent ?? "") ?? [];
  if (output === null || line === undefined) return [];
  output.textContent = output.textContent.replace(line, "");
  return [`--plan=${token}`];
}

/** Offers to run a command only once its dry run has succeeded. The agent refuses a job whose plan has changed since. */
export function confirmCommand(
  title: string,
  invocationOf: (values: Values) => Invocation,
  fields: readonly Field[] = [],
): void {
  // A form opens only once its choices have arrived, so both clicks of a double click reach its button.
  if (document.querySelector("dialog[open]") !== null) return;
  const { form, values, options } = fieldForm(fields);
  const [result, status] = [box("result"), element("p", { role: "status" })];
  const proceed = Object.assign(button(title, null, /^(Delete|Revert|Reset)/.test(title) ? "danger" : "primary"), {
    name: "proceed",
  });
  const check = Object.assign(button("Dry run", null), { type: "submit", hidden: fields.length === 0 });
  check.setAttribute("form", form.id);
  const reset = (text: string) => {
    proceed.disabled = true;
    result.replaceChildren();
    status.textContent = text;
  };
  /** @returns undefined if the form has changed meanwhile */
  const run = async (text: string, invocation: Invocation) => {
    reset(text);
    const output = element("pre", { className: "pf-v6-c-code-block__pre" });
    const line = element("code", {}, ["berth", ...invocation.words, ...invocation.operands].join(" "));
    result.append(line, box("pf-v6-c-code-block", box("pf-v6-c-code-block__content", output)));
    const hasSucceeded = await runInto(output, invocation);
    if (!output.isConnected) return undefined;
    status.scrollIntoView({ block: "nearest" });
    return hasSucceeded;
  };
  const preview = async () => {
    const base = invocationOf(values());
    const invocation = { ...base, words: [...base.words, ...options()] };
    const isPossible = await run("Checking what would happen…", {
      ...invocation,
      words: [...invocation.words, "--dry-run"],
    });
    if (isPossible === undefined) return;
    const confirmed = { ...invocation, words: [...invocation.words, ...takePlan(result.querySelector("pre"))] };
    proceed.disabled = !isPossible;
    status.textContent = isPossible ? "This is a dry run. Nothing has changed yet." : "This cannot be done now.";
    proceed.onclick = async () => {
      for (const each of [form, check, proceed]) each.remove();
      shown.querySelector("button")?.focus();
      const text = invocation.isJob ? "Running… The job continues if you leave; see the table of jobs." : "Running…";
      status.textContent = (await run(text, confirmed)) ? "Done." : "The command failed.";
    };
  };
  const invite = () => reset("A dry run first shows what would happen.");
  form.addEventListener("input", invite);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    void preview();
  });
  const shown = dialog(title, [form, result, status], [proceed, check]);
  shown.showModal();
  form.querySelector<HTMLElement>("input, select")?.focus();
  if (fields.every(({ choices, type }) => choices ?? type)) void preview();
  else invite();
}
