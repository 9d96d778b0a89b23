import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { Ajv2020 } from "ajv/dist/2020.js";
import formats from "ajv-formats";
import type { ResponseBodies } from "../../src/api/response-bodies.ts";

export interface Call {
  readonly method: "get" | "post";
  /** With its query. */
  readonly path: string;
  readonly body?: object | undefined;
}

interface Described {
  readonly responses: Record<string, { readonly content?: Record<string, unknown> }>;
}

/** Of a stream, this reads only the first line. */
export async function exchange(socketPath: string, { method, path, body }: Call) {
  const sent = request({ socketPath, method, path, agent: false });
  const [response] = (await once(sent.end(body && JSON.stringify(body)), "response")) as [IncomingMessage];
  const type = response.headers["content-type"]?.split(";")[0] ?? "";
  const text: string =
    type === "application/x-ndjson"
      ? (
          await once(
            createInterface(response).on("error", () => {}),
            "line",
          )
        )[0]
      : Buffer.concat(await response.toArray()).toString();
  response.destroy();
  return { status: response.statusCode ?? 0, type, text, value: type.endsWith("json") ? JSON.parse(text) : text };
}

/** Checks exchanges against an OpenAPI document. Unlike a client, it rejects fields that the document lacks. */
export class ApiContract {
  /** Each is a method, a path, a status and a media type that the document declares, and that no exchange has had. */
  readonly unseen = new Set<string>();
  readonly #paths: Record<string, Record<string, Described>>;
  readonly #ajv = new Ajv2020({ strict: false });

  constructor(document: ResponseBodies["OpenApiDocument"]) {
    this.#paths = document.paths as never;
    const closed = JSON.parse(JSON.stringify(document.components), (_key, node) =>
      node?.type === "object" && node.properties !== undefined ? { additionalProperties: false, ...node } : node,
    );
    formats.default(this.#ajv).addSchema({ paths: document.paths, components: closed }, "api");
    for (const [path, methods] of Object.entries(this.#paths))
      for (const [method, { responses }] of Object.entries(methods))
        for (const [status, { content = {} }] of Object.entries(responses))
          for (const type of Object.keys(content)) this.unseen.add(`${method} ${path} ${status} ${type}`);
  }

  /** Returns what the document does not allow in the response, or in a request that the agent has accepted. */
  problems({ method, path, body }: Call, response: { status: number; type: string; value: unknown }): string[] {
    const { status, type, value } = response;
    const matches = (each: string) => new RegExp(`^${each.replace(/\{\w+\}/, "[^/]+")}(\\?.*)?$`).test(path);
    const template = Object.keys(this.#paths).find(matches) ?? path;
    const operation = ["paths", template, method];
    const isFailure = status >= 400 && this.#paths[template]?.[method]?.responses[status] === undefined;
    const declared = isFailure ? ["components", "responses", "Failure"] : [...operation, "responses", `${status}`];
    this.unseen.delete(`${method} ${template} ${status} ${type}`);
    return [
      ...this.#validate([...declared, "content", type], value),
      ...(body && !isFailure ? this.#validate([...operation, "requestBody", "content", "application/json"], body) : []),
    ].map((problem) => `${method} ${path} ${status}: ${problem}`);
  }

  #validate(location: readonly string[], value: unknown): string[] {
    const pointer = location.map((segment) => encodeURIComponent(segment.replaceAll("/", "~1"))).join("/");
    const validate = this.#ajv.getSchema(`api#/${pointer}/schema`);
    if (validate === undefined) return [`the document has no ${location.join(" ")}`];
    validate(value);
    return (validate.errors ?? []).map((each) => `${each.instancePath} ${each.message} ${JSON.stringify(each.params)}`);
  }
}
