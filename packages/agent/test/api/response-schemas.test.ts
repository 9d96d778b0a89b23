import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { deriveSchemas, printSchemas } from "../../build/response-schemas.ts";

function derive(source: string) {
  const file = join(testDirectory(), "bodies.ts");
  writeFileSync(file, source);
  return deriveSchemas(pathToFileURL(file), "Components");
}

it("response-schemas.json matches the types of the responses; `npm run reference` updates it", async () => {
  const schemas = deriveSchemas(new URL("../../src/api/response-bodies.ts", import.meta.url), "Components");
  const text = `${printSchemas(schemas)}\n`;
  expect(JSON.parse(text)).toEqual(schemas);
  await expect(text).toMatchFileSnapshot("../../src/api/response-schemas.json");
}, 180_000);

it("derives required fields, enumerations, maps, references and descriptions from a type", () => {
  const { List } = derive(`
    interface Item { id: string }
    interface List {
      /** Oldest first. */
      items: readonly Item[];
      state: "up" | "down" | null;
      counts?: Readonly<Record<string, number>>;
      isLast: boolean | undefined;
    }
    export interface Components { Item: Item; List: List }`);
  expect(List).toEqual({
    type: "object",
    required: ["items", "state"],
    properties: {
      items: { type: "array", items: { $ref: "#/components/schemas/Item" }, description: "Oldest first." },
      state: { anyOf: [{ type: "null" }, { type: "string", enum: ["down", "up"] }] },
      counts: { type: "object", additionalProperties: { type: "number" } },
      isLast: { type: "boolean" },
    },
  });
}, 60_000);

it("refuses a type that JSON cannot carry, and names the field", () => {
  expect(() => derive("export interface Components { Host: { guests: Set<string> } }")).toThrow(
    /Host\.guests.*not JSON/,
  );
}, 60_000);
