import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { expect, it, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { awaitDrain, followMoves } from "../../src/waiting/moves.ts";
import { type Progress, type Wait, waitUntil } from "../../src/waiting/wait.ts";

const sessionWith = (signal = new AbortController().signal) =>
  ({ terminal: { interruptSignal: () => signal, stderr: {} }, note() {}, data() {} }) as never;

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
  ["its limit for an absence", { awayMs: 200 }, undefined],
  ["an interrupt", {}, AbortSignal.abort()],
])("reports an agent that never responds after %s", async (_title, limits, signal) => {
  const wait = { ...(await waitForAgent(Number.POSITIVE_INFINITY)), ...limits };
  await expect(waitUntil(wait, sessionWith(signal))).rejects.toMatchObject({ code: "AGENT_UNREACHABLE" });
});

it("does not wait for an agent that was not running in the first place", async () => {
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

const gone = new AgentError("AGENT_UNREACHABLE", "no agent answers");
const pending = (left: string, more = {}): Progress => ({ done: false, left, ...more });

/** Waits through these results of successive polls, of which the last one repeats. */
function waitThrough(results: (Progress | Error)[], options: Partial<Wait> = {}) {
  const notes: string[] = [];
  const poll = async () => {
    const result = results.length > 1 ? results.shift() : results[0];
    if (result instanceof Error) throw result;
    return result as Progress;
  };
  const session = Object.assign(sessionWith(), { note: (text: string) => notes.push(text) });
  return { notes, ended: waitUntil({ poll, timeoutSeconds: 600, periodMs: 1, what: "the move", ...options }, session) };
}

it("outlasts a restart of the agent, and prints each change of progress once", async () => {
  const { notes, ended } = waitThrough([pending("one"), pending("one"), gone, gone, pending("two"), { done: true }]);
  await ended;
  expect(notes).toEqual(["one", "Waiting: no agent answers.", "two"]);
});

it("polls a brief operation long before its period, and prints none of its passing states", async () => {
  const states = [pending("one"), pending("two"), pending("three"), { done: true } as const];
  const { notes, ended } = waitThrough(states, { isBrief: true, periodMs: 600_000 });
  await ended;
  expect(notes).toEqual(["one"]);
});

it("reports an agent that stays away as unreachable, and says that the operation continues", async () => {
  const { notes, ended } = waitThrough([pending("one"), gone], { timeoutSeconds: 0.5 });
  await expect(ended).rejects.toBe(gone);
  expect(notes.at(-1)).toBe("The agent is gone, but the move continues.");
});

it("times out as usual during an absence that the operation causes", async () => {
  const { ended } = waitThrough([gone], { timeoutSeconds: 0, awayMs: Number.POSITIVE_INFINITY });
  await expect(ended).rejects.toMatchObject({ code: "NOT_DONE_YET" });
});

it("does not time out while the polls restart the timeout", async () => {
  const copying = pending("copying", { restartsTimeout: true });
  const { ended } = waitThrough([copying, copying, pending("signing")], { timeoutSeconds: 0 });
  await expect(ended).rejects.toThrow("not done within 0s: signing; the move continues");
});

it("tries once to cancel after an interrupt, and then reports what continues", async () => {
  const cancel = vi.fn(async () => {});
  await waitThrough([pending("one"), { done: true }], { signal: AbortSignal.abort(), cancel }).ended;
  const { ended } = waitThrough([pending("one")], { signal: AbortSignal.abort(), cancel });
  await expect(ended).rejects.toThrow("stopped waiting; the move continues");
  expect(cancel).toHaveBeenCalledTimes(2);
});

it("does not call a drain complete because a restarted agent lists no guest yet", async () => {
  const owned = [{ name: "db", owner: "h1" }];
  const peer = { state: "up", draining: true };
  const statuses = [
    { up_seconds: 1, hosts: [peer] },
    { up_seconds: 6, hosts: [{ state: "unknown", draining: null }] },
    { up_seconds: 7, hosts: [peer] },
  ];
  const lists = [owned, gone];
  const client = {
    status: async () => ({ items: [{ ...statuses.shift(), lease: { held: true } }] }),
    list: async () => {
      const items = lists.shift() ?? (statuses.length > 0 ? [] : owned);
      if (items instanceof Error) throw items;
      return { asSeenBy: "h2", items };
    },
  };
  const interrupt = new AbortController();
  const notes: string[] = [];
  const note = (text: string) => notes.push(text) === 4 && interrupt.abort();
  const session = Object.assign(sessionWith(interrupt.signal), { note });
  const drained = awaitDrain(client as never, "h1", [], { progress: "text", timeoutSeconds: 600 }, session);
  await expect(drained).rejects.toThrow("stopped waiting");
  expect(notes.slice(2)).toEqual([expect.stringContaining("has restarted"), "h1 still owns 1 guest: db"]);
});

it.each([
  ["h2", undefined],
  ["h1", "the agent of h1 restarted while db was migrating"],
])("judges a move that its restarted source has forgotten by the guest's host (%s)", async (host, message) => {
  const items = [{ name: "db", host, owner: host, state: "running" }];
  const client = { move: async () => ({ items: [] }), list: async () => ({ items }) };
  const plans = [{ guest: "db", from: "h1", how: "live" }];
  const moved = followMoves(client as never, plans as never, { progress: "text", timeoutSeconds: 0 }, sessionWith());
  expect(await moved.then(() => undefined, reasonOf)).toBe(message);
});
