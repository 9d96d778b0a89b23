/** Describes the listed routes in OpenAPI 3.1. The agent loads this module only when a client asks for the document. */

import type * as z from "zod";
import { jobPlanSchema } from "../commands/job-plan.ts";
import { release } from "../core/release.ts";
import type { Operation } from "../operations/operation.ts";
import type { BodyName, ResponseBodies } from "./response-bodies.ts";
import derived from "./response-schemas.json" with { type: "json" };
import type { Body, Route } from "./route.ts";

type Schema = Readonly<Record<string, unknown>>;
type Commands = Readonly<Record<string, Pick<Operation, "access" | "response">>>;

const text = { type: "string" };
const description = [
  "The API on the agent's Unix socket. `x-permission` is the least permission that a route needs.",
  "A later release may add fields to any object of a response, and values to any of its enumerations.",
].join(" ");

const schemas = {
  ...derived,
  JobPlan: { ...jsonSchemaOf(jobPlanSchema), description: "What a guest command would do." },
};

export function openApiDocument(routes: readonly Route[], commands: Commands): ResponseBodies["OpenApiDocument"] {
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
    info: { title: "Berth agent", version: release, description },
    paths: Object.fromEntries(paths),
    components: {
      schemas: { ...schemas, ...commandResults(commands) },
      responses: { Failure: { description: "A refusal or a failure.", content: contentOf("Failure") } },
    },
  };
}

function operationOf({ method, path, permission, summary, schema, responses, stream }: Route): object {
  const input = schema === undefined ? {} : jsonSchemaOf(schema);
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
  const lines = stream && { "application/x-ndjson": { schema: reference(stream) } };
  const declared = Object.entries(responses).map(([status, body]) => [
    status,
    { description: descriptionOf(body) ?? summary, content: { ...contentOf(body), ...lines } },
  ]);
  return {
    operationId: `${method}${path}`.toLowerCase().replaceAll(/\W+/g, "_"),
    summary,
    "x-permission": permission,
    parameters: [...inPath, ...inQuery],
    ...(method === "POST" && { requestBody: { required: true, content: { "application/json": { schema: input } } } }),
    responses: { ...Object.fromEntries(declared), default: { $ref: "#/components/responses/Failure" } },
  };
}

/** As input, an object that is not strict permits further fields. */
function jsonSchemaOf(schema: z.ZodType): Schema {
  // zod marks immutable values as readOnly, which in OpenAPI forbids a client to send them.
  const { $schema: _, ...rest } = schema.toJSONSchema({
    io: "input",
    override: ({ jsonSchema }) => void delete jsonSchema.readOnly,
  });
  return rest;
}

function isNamed(body: Body): body is BodyName {
  return !body.startsWith("text/");
}

function contentOf(body: Body): object {
  return isNamed(body) ? { "application/json": { schema: reference(body) } } : { [body]: { schema: text } };
}

function descriptionOf(body: Body): unknown {
  return isNamed(body) ? (schemas[body] as Schema).description : undefined;
}

function reference(name: string): { readonly $ref: string } {
  return { $ref: `#/components/schemas/${name}` };
}

/** Narrows `CommandResult` to one schema per operator command, with the fields that the command's row declares. */
function commandResults(commands: Commands): Record<string, Schema> {
  const { required, properties, description } = derived.CommandResult;
  const specific = new Set<string>(Object.values(commands).flatMap(({ response = [] }) => response));
  const results = Object.entries(commands)
    .filter(([, { access }]) => access !== "dry-run")
    .map(([kind, { response = [] }]) => {
      const own = Object.entries(properties).filter(
        ([name]) => !specific.has(name) || response.some((f) => f === name),
      );
      const name = `${kind.replaceAll(/(?:^|-)(\w)/g, (_all, letter: string) => letter.toUpperCase())}CommandResult`;
      const taken = { ...text, const: kind };
      return { kind, name, schema: { type: "object", required, properties: { ...Object.fromEntries(own), taken } } };
    });
  const mapping = Object.fromEntries(results.map(({ kind, name }) => [kind, reference(name).$ref]));
  return {
    CommandResult: {
      description,
      oneOf: results.map(({ name }) => reference(name)),
      discriminator: { propertyName: "taken", mapping },
    },
    ...Object.fromEntries(results.map(({ name, schema }) => [name, schema])),
  };
}
