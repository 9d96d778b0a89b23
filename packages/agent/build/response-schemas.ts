/**
 * Derives JSON schemas from the types in `src/api/response-bodies.ts`. It uses the type checker of TypeScript 5,
 * because TypeScript 7 has no stable API, and many of the types are inferred and so have no syntax to read.
 */
import { fileURLToPath } from "node:url";
import ts from "typescript";

type Schema = Record<string, unknown>;

const { TypeFlags, SymbolFlags } = ts;

/** Returns a schema for each property of an exported interface. Objects permit additional fields. */
export function deriveSchemas(file: URL, exported: string): Record<string, Schema> {
  const path = fileURLToPath(file);
  const configPath = fileURLToPath(new URL("../../../tsconfig.json", import.meta.url));
  const { options } = ts.convertCompilerOptionsFromJson(
    ts.readConfigFile(configPath, ts.sys.readFile).config.compilerOptions,
    fileURLToPath(new URL("..", import.meta.url)),
  );
  const program = ts.createProgram([path], options);
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(path);
  const module = source && checker.getSymbolAtLocation(source);
  const symbol = module && checker.tryGetMemberInModuleExports(exported, module);
  if (symbol === undefined) throw new TypeError(`${path} does not export ${exported}`);
  const components = checker.getDeclaredTypeOfSymbol(symbol).getProperties();
  const names = new Map(components.map((each) => [checker.getTypeOfSymbol(each), each.name]));

  const described = (symbol: ts.Symbol, schema: Schema): Schema => {
    const description = ts
      .displayPartsToString(symbol.getDocumentationComment(checker))
      .replaceAll(/\{@link (\w+) ?\}/g, "`$1`")
      .replaceAll(/\s+/g, " ");
    return description === "" ? schema : { ...schema, description };
  };

  const reference = (type: ts.Type, at: string): Schema =>
    names.has(type) ? { $ref: `#/components/schemas/${names.get(type)}` } : define(type, at);

  function define(type: ts.Type, at: string): Schema {
    if (at.split(".").length > 32) throw new TypeError(`${at} is recursive: name its type in ${exported}`);
    if (type.flags & (TypeFlags.NonPrimitive | TypeFlags.Unknown))
      return type.flags & TypeFlags.Unknown ? {} : { type: "object", additionalProperties: true };
    if (type.isUnion()) return union(type.types, at);
    const primitive = primitiveOf(type);
    if (primitive !== undefined) return primitive;
    if (checker.isArrayType(type) || checker.isTupleType(type))
      return { type: "array", items: reference(type.getNumberIndexType() ?? checker.getUnknownType(), `${at}[]`) };
    const isData = type.flags & (TypeFlags.Object | TypeFlags.Intersection) && type.getCallSignatures().length === 0;
    if (!isData) throw new TypeError(`${at} has the type ${checker.typeToString(type)}, which is not JSON`);
    const fields = type.getProperties().filter((field) => !isAbsent(checker.getTypeOfSymbol(field)));
    const required = fields.filter((field) => !mayBeAbsent(field)).map(({ name }) => name);
    const properties = fields.map((field) => [
      field.name,
      described(field, reference(checker.getTypeOfSymbol(field), `${at}.${field.name}`)),
    ]);
    const values = type.getStringIndexType();
    if (values !== undefined && !isAbsent(values) && fields.length === 0)
      return { type: "object", additionalProperties: reference(values, `${at}.*`) };
    return { type: "object", ...(required.length > 0 && { required }), properties: Object.fromEntries(properties) };
  }

  function union(members: readonly ts.Type[], at: string): Schema {
    const schemas = members.filter((member) => !isAbsent(member)).map((member) => reference(member, at));
    const literals = Map.groupBy(
      schemas.filter((schema) => "const" in schema),
      ({ type }) => type,
    );
    const enums = [...literals].map(([type, found]): Schema => {
      if (found.length === 1) return found[0] as Schema;
      return type === "boolean" ? { type } : { type, enum: found.map((each) => each.const).sort() };
    });
    // The checker orders a union by when it met each member, which an unrelated edit would change.
    const texts = [...enums, ...schemas.filter((schema) => !("const" in schema))].map((each) => JSON.stringify(each));
    const anyOf = [...new Set(texts)].sort().map((text) => JSON.parse(text) as Schema);
    if (anyOf.length === 1) return anyOf[0] as Schema;
    const isPlain = anyOf.every((each) => Object.keys(each).join() === "type");
    return isPlain ? { type: anyOf.map(({ type }) => type) } : { anyOf };
  }

  function primitiveOf(type: ts.Type): Schema | undefined {
    if (type.isStringLiteral() || type.isNumberLiteral()) return { type: typeof type.value, const: type.value };
    if (type.flags & TypeFlags.BooleanLiteral) return { type: "boolean", const: checker.typeToString(type) === "true" };
    if (type.flags & TypeFlags.StringLike) return { type: "string" };
    if (type.flags & TypeFlags.Number) return { type: "number" };
    if (type.flags & TypeFlags.Null) return { type: "null" };
    return type.isIntersection() ? type.types.map(primitiveOf).find((each) => each !== undefined) : undefined;
  }

  function mayBeAbsent(field: ts.Symbol): boolean {
    const type = checker.getTypeOfSymbol(field);
    return (field.flags & SymbolFlags.Optional) !== 0 || (type.isUnion() && type.types.some(isAbsent));
  }

  return Object.fromEntries(
    components.map((each) => [each.name, described(each, define(checker.getTypeOfSymbol(each), each.name))]),
  );
}

function isAbsent({ flags }: ts.Type): boolean {
  return (flags & (TypeFlags.Undefined | TypeFlags.Never)) !== 0;
}

/** Prints each field on a line of its own, so that a change of a type is a short diff. */
export function printSchemas(value: unknown, indent = ""): string {
  const line = JSON.stringify(value);
  if (typeof value !== "object" || value === null || !line.includes('"properties":{"')) return line;
  const inner = `${indent}  `;
  if (Array.isArray(value))
    return `[\n${value.map((each) => inner + printSchemas(each, inner)).join(",\n")}\n${indent}]`;
  const printFields = (fields: object, at: string): string => {
    const lines = Object.entries(fields).map(([key, each]) => {
      const text = key === "properties" && fields === value ? printFields(each, inner) : printSchemas(each, `${at}  `);
      return `${at}  ${JSON.stringify(key)}: ${text}`;
    });
    return `{\n${lines.join(",\n")}\n${at}}`;
  };
  return printFields(value, indent);
}
