import { expect, it } from "vitest";
import { type Fleet, startFleet } from "../../../test/support/peer-fleet.ts";
import type { AgentNotice } from "../src/agent-notice.ts";
import { Requests } from "../src/requests.ts";

const request = (id: string): AgentNotice => ({ kind: "move-call", id, call: "plan", body: null });
const slow = { timeoutMs: 60_000 };

/** Sets up h0 as the client. `ids` collects the requests that reached h1. */
function client(fleet: Fleet) {
  const { network } = fleet.host(0);
  const requests = new Requests<Extract<AgentNotice, { kind: "move-answer" }>>(network);
  const responders: string[] = [];
  network.onNotice((from, notice) => {
    responders.push(from);
    if (notice.kind === "move-answer") requests.receive(from, notice);
  });
  const ids: string[] = [];
  fleet.host(1).network.onNotice((_, notice) => notice.kind === "move-call" && ids.push(notice.id));
  return { network, requests, ids, responders };
}

it("matches responses by id, and only from the host that the request was sent to", async () => {
  await using fleet = await startFleet(3, { fenceMs: 4_000 });
  const { requests, ids, responders } = client(fleet);
  const outcomes = Promise.all([requests.send("h1", request, slow), requests.send("h1", request, slow)]);
  await expect.poll(() => ids).toHaveLength(2);
  const respond = (host: number, index: number, body: string) =>
    fleet.host(host).network.sendNotice("h0", { kind: "move-answer", id: ids[index] ?? "", body });
  respond(2, 0, "wrong host");
  await expect.poll(() => responders).toEqual(["h2"]);
  respond(1, 1, "second");
  respond(1, 0, "first");
  expect(await outcomes).toMatchObject([{ response: { body: "first" } }, { response: { body: "second" } }]);
  expect(requests.pending).toBe(0);
});

it("reports why there is no response", async () => {
  await using fleet = await startFleet(2, { fenceMs: 4_000 });
  const { network, requests } = client(fleet);
  expect(await requests.send("h9", request, slow)).toEqual({ kind: "dropped", reason: "unknown-host" });
  expect(await requests.send("h1", request, { timeoutMs: 10 })).toEqual({ kind: "unanswered", reason: "timeout" });

  const abort = new AbortController();
  const aborted = requests.send("h1", request, { ...slow, signal: abort.signal });
  abort.abort();
  expect(await aborted).toEqual({ kind: "unanswered", reason: "aborted" });

  const waiting = requests.send("h1", request, slow);
  const watching = requests.send("h1", request, { ...slow, endOnPeerDown: network });
  await fleet.host(1).network.stop();
  expect(await watching).toEqual({ kind: "unanswered", reason: "peer-down" });
  expect(requests.pending).toBe(1);
  requests.abortAll();
  expect(await waiting).toEqual({ kind: "unanswered", reason: "aborted" });
});
