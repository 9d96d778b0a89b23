import { box, element } from "./elements.ts";

export type Values = Readonly<Record<string, string | undefined>>;

export interface Field {
  /** A name that begins with two dashes is an option of the command. */
  readonly name: string;
  readonly label: string;
  readonly placeholder?: string;
  readonly required?: true;
  readonly type?: "checkbox";
  /** The label of each value. */
  readonly choices?: Readonly<Record<string, string>>;
  /** The choice that is selected at first. @default the first one */
  readonly chosen?: string | undefined;
  /** Values that are offered while the user types. */
  readonly suggestions?: readonly string[];
  readonly appliesTo?: (values: Values) => boolean;
}

function control({
  name,
  placeholder = "",
  required,
  type,
  choices,
  chosen,
}: Field): HTMLInputElement | HTMLSelectElement {
  const common = { name, id: `field-${name}` };
  if (type !== undefined) return element("input", { ...common, type });
  if (choices === undefined)
    return element("input", { ...common, placeholder, required: required === true, spellcheck: false });
  return element(
    "select",
    common,
    ...Object.entries(choices).map(([value, label]) => element("option", { value, selected: value === chosen }, label)),
  );
}

/** `values` omits the fields that are empty or do not apply. */
export function fieldForm(fields: readonly Field[]) {
  const rows = fields.map((field) => {
    const input = control(field);
    const text = element("span", { className: "pf-v6-c-form__label-text" }, field.label);
    const group = box(
      "pf-v6-c-form__group",
      box("pf-v6-c-form__group-label", element("label", { className: "pf-v6-c-form__label", htmlFor: input.id }, text)),
      box("pf-v6-c-form__group-control", field.type === undefined ? box("pf-v6-c-form-control", input) : input),
    );
    if (field.suggestions !== undefined) {
      const options = field.suggestions.map((value) => element("option", { value }));
      group.append(element("datalist", { id: `${input.id}-list` }, ...options));
      input.setAttribute("list", `${input.id}-list`);
    }
    return { field, input, group };
  });
  const form = element(
    "form",
    { id: "fields", className: "pf-v6-c-form pf-m-horizontal" },
    ...rows.map(({ group }) => group),
  );
  const values = (): Values =>
    Object.fromEntries(
      [...new FormData(form)].map(([name, value]) => [name, String(value).trim()]).filter(([, value]) => value),
    );
  const update = () => {
    for (const { field, input, group } of rows) {
      input.disabled = field.appliesTo?.(values()) === false;
      group.hidden = input.disabled;
    }
  };
  form.addEventListener("input", update);
  update();
  const options = () =>
    fields.flatMap(({ name, type }) => {
      const value = values()[name];
      return value === undefined || !name.startsWith("--") ? [] : type === undefined ? `${name}=${value}` : name;
    });
  return { form, values, options };
}
