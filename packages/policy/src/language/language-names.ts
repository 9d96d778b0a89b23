/** The tables are those of CFEngine 3.21. Berth accepts every name that cf-promises accepts. */
import type { AttributeRows, AttributeType, TypeRow } from "./attribute-type.ts";
import { bodyCommonAttributes, bodyTypeRows } from "./body-types.ts";
import { controlTypeRows } from "./control-types.ts";
import { editPromiseRows } from "./edit-promise-types.ts";
import { commonAttributes, promiseBlockRows, promiseTypeRows } from "./promise-types.ts";

export interface KnownAttribute extends AttributeType {
  readonly doc: string;
  /** Whether CFEngine has removed the attribute, so that it has no effect. */
  readonly removed: boolean;
  readonly common: boolean;
}

export type AttributeTable = ReadonlyMap<string, KnownAttribute>;

export type PromiseType = keyof typeof promiseRows;

const promiseRows = { ...promiseTypeRows, ...editPromiseRows };

const everywhere = ["classes", "defaults", "meta", "reports", "vars"] as const;

const bundlePromiseTypes = {
  agent: [
    ...["commands", "databases", "files", "guest_environments", "methods", "packages", "processes", "services"],
    ...["storage", "users", ...everywhere],
  ],
  common: everywhere,
  edit_line: ["delete_lines", "field_edits", "insert_lines", "replace_patterns", ...everywhere],
  edit_xml: [
    ...["build_xpath", "delete_attribute", "delete_text", "delete_tree", "insert_text", "insert_tree"],
    ...["set_attribute", "set_text", ...everywhere],
  ],
  knowledge: everywhere,
  monitor: ["measurements", ...everywhere],
  server: ["access", "roles", ...everywhere],
} as Readonly<Record<string, readonly PromiseType[]>>;

const removedAttributes: ReadonlySet<string> = new Set(["host_licenses_paid"]);

export const bundleTypes: readonly string[] = Object.keys(bundlePromiseTypes);
export const promiseTypes: readonly string[] = Object.keys(promiseRows);
/** Body types, except those that exist only as `body TYPE control`. */
export const bodyTypes: readonly string[] = Object.keys(bodyTypeRows);
export const controlTypes: readonly string[] = Object.keys(controlTypeRows);

const promiseTypesByBundleType = new Map(
  Object.entries(bundlePromiseTypes).map(([type, promises]) => [type, new Set<string>(promises)]),
);

export function promiseTypesOf(bundleType: string): ReadonlySet<string> {
  return promiseTypesByBundleType.get(bundleType) ?? new Set();
}

export function promiseTypeDoc(promiseType: string): string | undefined {
  return rowOf(promiseRows, promiseType)?.doc;
}

export function bodyTypeDoc(bodyType: string, isControl: boolean): string | undefined {
  return rowOf(isControl ? controlTypeRows : bodyTypeRows, bodyType)?.doc;
}

export function promiseAttributesOf(promiseType: string): AttributeTable | undefined {
  return tableOf("promise", promiseRows, promiseType, commonAttributes);
}

export function bodyAttributesOf(bodyType: string): AttributeTable | undefined {
  return tableOf("body", bodyTypeRows, bodyType, bodyCommonAttributes);
}

export function controlAttributesOf(bodyType: string): AttributeTable | undefined {
  return tableOf("control", controlTypeRows, bodyType, {});
}

export function promiseBlockAttributes(): AttributeTable {
  return cached("promise block", () => tableFrom(promiseBlockRows, {}));
}

function rowOf(rows: Readonly<Record<string, TypeRow>>, type: string): TypeRow | undefined {
  return Object.hasOwn(rows, type) ? rows[type] : undefined;
}

const tables = new Map<string, AttributeTable>();

/** Builds tables on first use, because most policies need only a few and startup should be fast. */
function cached(key: string, make: () => AttributeTable): AttributeTable {
  const known = tables.get(key) ?? make();
  tables.set(key, known);
  return known;
}

function tableOf(
  what: string,
  rows: Readonly<Record<string, TypeRow>>,
  type: string,
  common: AttributeRows,
): AttributeTable | undefined {
  const row = rowOf(rows, type);
  return row === undefined ? undefined : cached(`${what} ${type}`, () => tableFrom(row.attributes, common));
}

function tableFrom(own: AttributeRows, shared: AttributeRows): AttributeTable {
  const rows = (attributes: AttributeRows, common: boolean) =>
    Object.entries(attributes).map(([name, [type, doc]]): [string, KnownAttribute] => {
      return [name, { ...type, doc, common, removed: removedAttributes.has(name) }];
    });
  return new Map([...rows(shared, true), ...rows(own, false)]);
}
