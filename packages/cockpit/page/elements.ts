export function element<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  properties: Partial<HTMLElementTagNameMap[Name]> = {},
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[Name] {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

export function box(className: string, ...children: readonly (Node | string)[]): HTMLDivElement {
  return element("div", { className }, ...children);
}

export function button(label: string, onclick: (() => unknown) | null, variant = "secondary"): HTMLButtonElement {
  return element("button", { type: "button", className: `pf-v6-c-button pf-m-small pf-m-${variant}`, onclick }, label);
}

/** The caller shows it. It leaves the document when it is closed. */
export function dialog(title: string, content: readonly Node[], buttons: readonly Node[] = []): HTMLDialogElement {
  const close = Object.assign(
    button("Close", () => made.close(), "link"),
    { name: "Close" },
  );
  const made: HTMLDialogElement = element(
    "dialog",
    { className: "pf-v6-c-modal-box pf-m-md", ariaLabel: title, onclose: () => made.remove() },
    box("pf-v6-c-modal-box__header", element("h2", { className: "pf-v6-c-modal-box__title" }, title)),
    box("pf-v6-c-modal-box__body", ...content),
    box("pf-v6-c-modal-box__footer", ...buttons, close),
  );
  document.body.append(made);
  return made;
}
