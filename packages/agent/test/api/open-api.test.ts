import { expect, test } from "vitest";
import { openApiDocument } from "../../src/api/open-api.ts";
import { route } from "../../src/api/route.ts";
import { routes } from "../../src/api/route-table.ts";
import { commandTable } from "../../src/operations/command-table.ts";
import { operation } from "../../src/operations/operation.ts";

const { paths, components } = JSON.parse(JSON.stringify(openApiDocument(routes, commandTable)));

test("every listed route is an operation with its own id", () => {
  const ids = Object.values<object>(paths).flatMap((methods) => Object.values(methods).map((each) => each.operationId));
  expect(new Set(ids).size).toBe(routes.filter(({ summary }) => summary !== undefined).length);
});

test("placeholders, queries and bodies come from the route table", () => {
  expect(paths["/v1/jobs/{id}"].get.parameters).toMatchObject([{ name: "id", in: "path", required: true }]);
  expect(paths["/v1/explain"].get.parameters).toMatchObject([
    { name: "guest", in: "query", required: true },
    { name: "on", required: false },
  ]);
  const { command } = paths["/v1/jobs"].post.requestBody.content["application/json"].schema.properties;
  expect(command.oneOf).toContainEqual(expect.objectContaining({ required: ["kind", "definition"] }));
});

test("no field of a request is read-only, and no response forbids further fields", () => {
  expect(JSON.stringify(paths)).not.toContain("readOnly");
  expect(JSON.stringify(components)).not.toContain('"additionalProperties":false');
});

test("only the routes that dump the agent's state are opaque", () => {
  const opaque = Object.keys(paths).filter((path) => JSON.stringify(paths[path]).includes("InternalState"));
  expect(opaque).toEqual(["/v1/snapshot", "/v1/rollout", "/v1/books"]);
  expect(paths["/v1/books"].get.responses[200].description).toMatch(/^Opaque/);
});

test("the result of an operator command has the fields that its row declares, and none of another command", () => {
  expect(components.schemas.CommandResult.discriminator.mapping.drain).toBe("#/components/schemas/DrainCommandResult");
  const fields = Object.keys(components.schemas.DrainCommandResult.properties);
  expect(fields).toEqual(expect.arrayContaining(["taken", "host", "guests", "moves"]));
  expect(fields).not.toContain("left_out");
});

// The type check fails if it accepts one of these rows.
const row = { method: "GET", path: "/", permission: "admin", responses: { 200: "SettingResult" } } as const;
// @ts-expect-error `lacking` is a list.
route({ ...row, handle: () => ({ lacking: 1 }) });
// @ts-expect-error Only a text or a stream is sent by its handler.
route({ ...row, handle: () => {} });
const schema = commandTable.claim.schema;
// @ts-expect-error The row does not declare `guests`.
operation({ schema, describe: () => "", validate: () => ({ steps: [], guests: [] }) });
