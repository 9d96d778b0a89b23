import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { AgentError } from "@berth/runtime/agent-error";
import { expect, it, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { waitUntil } from "../../src/core/wait-until.ts";
import { awaitDrain } from "../../src/migration/await-drain.ts";

const sessionWith = (signal = new AbortController().signal) =>
  ({ terminal: { interruptSignal: () => signal }, note() {}, data() {} }) as never;

/** Returns a wait for an agent that ignores its first requests. */
async function waitForAgent(ignored: number) {
  const socketPath = join(testDirectory(), "agent.sock");
  let requests = 0;
  const server = createServer((_request, response) => {
    requests += 1;
    if (requests > ignored) response.end('{"apiVersion": "berth/v1", "items": []}');
  });
  onTestFinished(() => void server.close());
  await once(server.listen(socketPath), "listening");
  const client = agentClient({ socketPath, deadlineMs: 50 });
  const poll = vi.fn(() => client.list("guests").then(() => ({ done: true }) as const));
  return { server, poll, timeoutSeconds: 600, what: "the move" };
}

it("keeps waiting while the agent's responses are late", async () => {
  await expect(waitUntil(await waitForAgent(2), sessionWith())).resolves.toBeUndefined();
});

it.each([
  ["the command's timeout", { timeoutSeconds: 0.2 }, undefined],
  ["the limit for a busy agent", { busyMs: 200 }, undefined],
  ["an interrupt", {}, AbortSignal.abort()],
])("reports an agent that never responds after %s", async (_title, limits, signal) => {
  const wait = { ...(await waitForAgent(Number.POSITIVE_INFINITY)), ...limits };
  await expect(waitUntil(wait, sessionWith(signal))).rejects.toMatchObject({ code: "AGENT_UNREACHABLE" });
});

it("does not wait for an agent that has ended", async () => {
  const wait = await waitForAgent(0);
  await once(wait.server.close(), "close");
  await expect(waitUntil(wait, sessionWith())).rejects.toThrow("the socket does not exist");
  expect(wait.poll).toHaveBeenCalledOnce();
});

it("does not call a drain complete while its source is late and may still be sending memory", async () => {
  const move = vi
    .fn()
    .mockRejectedValueOnce(new AgentError("AGENT_UNREACHABLE", "h1 is not responding", { condition: "RESPONSE_LATE" }))
    .mockResolvedValue({ items: [] });
  const client = { move, list: async () => ({ asSeenBy: "h2", items: [] }) };
  const plans = [{ guest: "db", from: "h1", how: "live" }];
  await awaitDrain(client as never, "h1", plans as never, { progress: "json", timeoutSeconds: 600 }, sessionWith());
  expect(move).toHaveBeenCalledTimes(2);
});

it.each([
  ["warns", "stays unreachable", [], [expect.stringContaining("may still be sending the memory of db. ")]],
  ["does not warn", "returns", [{ items: [] }], []],
])("%s at the end of a drain whose source is lost in post-copy and %s", async (_result, _title, later, warnings) => {
  const items = [
    { guest: "web", from: "h1", how: "live", phase: "arrived" },
    { guest: "db", from: "h1", how: "live", phase: "post-copy" },
  ];
  const responses = [{ items }, undefined, ...later];
  const client = {
    move: async () => responses.shift() ?? Promise.reject(new AgentError("AGENT_UNREACHABLE", "h1 cannot be reached")),
    list: async () => ({ asSeenBy: "h2", items: [{ name: "db", owner: responses.length > 1 ? "h1" : "h2" }] }),
  };
  const notes: string[] = [];
  const session = Object.assign(sessionWith(), { note: (text: string) => notes.push(text) });
  await awaitDrain(client as never, "h1", items as never, { progress: "json", timeoutSeconds: 600 }, session);
  expect(notes).toEqual(warnings);
});
