export function element<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  properties: Partial<HTMLElementTagNameMap[Name]> = {},
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[Name] {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

export function button(label: string, onclick: () => unknown): HTMLButtonElement {
  return element("button", { type: "button", onclick }, label);
}

/** The caller shows it. It leaves the document when it is closed. */
export function dialog(title: string, ...content: readonly Node[]): HTMLDialogElement {
  const heading = element(
    "div",
    { className: "title" },
    element("h2", {}, title),
    button("Close", () => made.close()),
  );
  const made: HTMLDialogElement = element(
    "dialog",
    { ariaLabel: title, onclose: () => made.remove() },
    heading,
    ...content,
  );
  document.body.append(made);
  return made;
}
