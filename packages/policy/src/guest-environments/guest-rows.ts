import { type GuestAttribute, guestAttributes } from "@berth/model";
import {
  type AttributeRow,
  type AttributeRows,
  type AttributeType,
  body,
  text,
  texts,
} from "../language/attribute-type.ts";

/** The rows have no validation rule, because `attributeProblems` checks their values. */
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
