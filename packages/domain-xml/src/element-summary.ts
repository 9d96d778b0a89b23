import { hiddenSecret } from "@berth/model";
import { formOf } from "./element-kinds.ts";
import { isSecretAttribute, isSecretElement } from "./secrets.ts";
import { attributeOf, childNamed, elementsOf, textOf, type XmlElement } from "./xml-tree.ts";

export function displayAttribute(name: string, value: string | undefined, hidden = hiddenSecret): string | undefined {
  return value !== undefined && isSecretAttribute(name) ? hidden : value;
}

export function displayText(element: XmlElement, hidden = hiddenSecret): string {
  if (isSecretElement(element.name)) return hidden;
  const unit = attributeOf(element, "unit") ?? (formOf(element.name) === "size" ? "KiB" : undefined);
  return unit === undefined || textOf(element) === "" ? textOf(element) : `${textOf(element)} ${unit}`;
}

export function summaryOf(element: XmlElement): string {
  const text = isSecretElement(element.name) ? hiddenSecret : textOf(element);
  if (text !== "") return text;
  const source = childNamed(element, "source");
  const shown = [...((source?.attributes.size ?? 0) > 0 ? (source ?? element) : element).attributes];
  if (shown.length > 0) return shown.map(([name, value]) => `${name}=${displayAttribute(name, value)}`).join(" ");
  const children = elementsOf(element).map((child) => child.name);
  return children.length > 0 ? `<${children.join(">, <")}>` : "stated";
}
