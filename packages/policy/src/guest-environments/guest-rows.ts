/** The guests' own attributes in the form that all attributes of the language have. */

import { type GuestAttribute, guestAttributes } from "@berth/model";
import {
  type AttributeRow,
  type AttributeRows,
  type AttributeType,
  body,
  text,
  texts,
} from "../language/attribute-type.ts";

/** The attributes of one place. Their values are checked by `attributeProblems`, which knows what a guest needs. */
export function guestRows(place: GuestAttribute["place"]): AttributeRows {
  const rows = guestAttributes.filter((attribute) => attribute.place === place);
  return Object.fromEntries(rows.map((row): [string, AttributeRow] => [row.name, [typeOf(row), docOf(row)]]));
}

function typeOf({ type }: GuestAttribute): AttributeType {
  if (type === "body") return body;
  return type === "list" ? texts : text;
}

function docOf({ doc, default: whenAbsent }: GuestAttribute): string {
  return `${doc} ${whenAbsent === "required" ? "Required." : `Without it: ${whenAbsent}.`}`;
}
