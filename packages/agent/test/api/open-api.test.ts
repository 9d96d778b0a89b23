import { expect, test } from "vitest";
import { openApiDocument } from "../../src/api/open-api.ts";
import { routes } from "../../src/api/route-table.ts";
import { commandTable } from "../../src/operations/command-table.ts";

const { paths } = JSON.parse(JSON.stringify(openApiDocument(routes, commandTable)));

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
