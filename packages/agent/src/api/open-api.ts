import { release } from "../core/release.ts";
import type { Route } from "./route.ts";

const text = { type: "string" };
const failure = {
  type: "object",
  required: ["error"],
  properties: {
    error: {
      type: "object",
      required: ["code", "message"],
      properties: { code: text, message: text, remedy: text, condition: text },
    },
  },
};

/** Describes the listed routes in OpenAPI 3.1. The route table has schemas of requests, but none of responses. */
export function openApiDocument(routes: readonly Route[]): object {
  const byPath = Map.groupBy(
    routes.filter(({ summary }) => summary !== undefined),
    ({ path }) => path.replace(/[A-Z]+/, (placeholder) => `{${placeholder.toLowerCase()}}`),
  );
  const paths = [...byPath].map(([path, found]) => [
    path,
    Object.fromEntries(found.map((each) => [each.method.toLowerCase(), operationOf(each)])),
  ]);
  return {
    openapi: "3.1.0",
    info: {
      title: "Berth agent",
      version: release,
      description: "The API on the agent's Unix socket. `x-permission` is the least permission that a route needs.",
    },
    paths: Object.fromEntries(paths),
    components: {
      responses: {
        Failure: { description: "A refusal or a failure.", content: { "application/json": { schema: failure } } },
      },
    },
  };
}

function operationOf({ method, path, permission, summary, schema }: Route): object {
  const { $schema: _, ...input } = schema?.toJSONSchema({ io: "input" }) ?? {};
  const inPath = (path.match(/[A-Z]+/) ?? []).map((name) => ({
    name: name.toLowerCase(),
    in: "path",
    required: true,
    schema: text,
  }));
  const { properties = {}, required = [] } = input as { properties?: object; required?: string[] };
  const inQuery = Object.entries(method === "GET" ? properties : {}).map(([name, type]) => ({
    name,
    in: "query",
    required: required.includes(name),
    schema: type,
  }));
  return {
    operationId: `${method}${path}`.toLowerCase().replaceAll(/\W+/g, "_"),
    summary,
    "x-permission": permission,
    parameters: [...inPath, ...inQuery],
    ...(method === "POST" && { requestBody: { required: true, content: { "application/json": { schema: input } } } }),
    responses: { "2XX": { description: summary }, default: { $ref: "#/components/responses/Failure" } },
  };
}
