import { existsSync } from "node:fs";
import { observerSocket } from "@berth/runtime/config/agent-config";
import { expect, it } from "vitest";
import { agentClient } from "../../src/api/client.ts";
import { ApiFixture } from "./api-fixture.ts";

it("an observer can read the fleet's state, but cannot send commands or read the snapshot", async () => {
  const fixture = new ApiFixture();
  const { agent, client } = await fixture.serve({ observerGroup: String(process.getgid?.()) });
  const observer = agentClient({ socketPath: observerSocket(fixture.socketPath) });
  expect(await observer.list("guests")).toEqual(await client.list("guests"));
  const refused = { code: "NOT_AUTHORISED" };
  await expect(observer.operate({ command: { kind: "drain" } })).rejects.toMatchObject(refused);
  await expect(observer.operate({ host: "h2", command: { kind: "drain" }, operator: "ann" })).rejects.toMatchObject(
    refused,
  );
  await expect(observer.snapshot()).rejects.toMatchObject(refused);
  expect([...agent.operated, ...agent.ordered]).toEqual([]);
});

it("creates no observer socket if no observer group is configured", async () => {
  const fixture = new ApiFixture();
  await fixture.serve();
  expect(existsSync(observerSocket(fixture.socketPath))).toBe(false);
});
