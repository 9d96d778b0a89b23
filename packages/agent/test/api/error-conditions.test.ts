import { AgentError } from "@berth/runtime/agent-error";
import { expect, it } from "vitest";
import { textRequest } from "../../src/api/socket-request.ts";
import { ApiFixture } from "./api-fixture.ts";

it.each([
  ["/v1/later", {}, "ROUTE_UNKNOWN"],
  ["/v1/operate", { kind: "later" }, "FIELD_UNKNOWN"],
  ["/v1/operate", { kind: "drain", later: true }, "FIELD_UNKNOWN"],
  ["/v1/operate", { kind: "drain", strict: 1 }, undefined],
])("refuses a request for %s with %j with the condition %s", async (path, body, condition) => {
  const fixture = new ApiFixture();
  await fixture.serve();
  const error = await textRequest({ socketPath: fixture.socketPath, body }, path).catch((error) => error);
  expect(error).toBeInstanceOf(AgentError);
  expect(error.condition).toBe(condition);
});
