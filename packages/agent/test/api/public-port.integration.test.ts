import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { fakeAgent, recordingLog } from "../../../../test/support/fake-agent.ts";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { routes } from "../../src/api/route-table.ts";
import { startApi } from "../../src/api/start-api.ts";
import { eventMeanings } from "../../src/core/events/event-meanings.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import type { JobItem } from "../../src/status/items/job-items.ts";

const healthy = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: null, web2: "h2", web3: "h1" } });
const nowMs = healthy.wallClockMs;
const quoted = "a later command of zelda has replaced this one";

const job = (state: JobItem["state"]): JobItem => ({
  id: `${state}-job`,
  command: "snapshot create web2",
  guest: "web2",
  guests: ["web2"],
  host: "h1",
  operator: "zelda",
  created_at: new Date(nowMs).toISOString(),
  state,
  steps: [],
  step: null,
  progress: null,
  reason: quoted,
  error: { code: "REFUSED", message: quoted, remedy: undefined },
  log: [quoted],
});

const claims = (change: Partial<AgentSnapshot["claims"]>) => ({ claims: { ...healthy.claims, ...change } });
const stop = (guest: string) => [{ guest, serial: 1, by: "zelda", isConfirmed: true }];
const stopping = { phase: "stopping", owned: false, reason: "it is stopped by zelda" } as const;
const problems = { disk: { id: "d", commit: 1 }, host: [], guests: [] };

/** Starts the API, and returns everything that the public routes serve on the port and on the socket. */
async function served(change: Partial<AgentSnapshot>, prepare = (_: ReturnType<typeof fakeAgent>) => {}) {
  const agent = fakeAgent(() => ({ ...healthy, ...change }));
  prepare(agent);
  const socketPath = join(testDirectory(), "agent.sock");
  const config = { socketPath, socketGroup: "", httpListen: "127.0.0.1:0", httpNames: [] };
  const api = await startApi({ agent, config, log: recordingLog().log });
  onTestFinished(() => api.close());
  const paths = routes.flatMap(({ permission, path }) => (permission === "public" ? path : []));
  const all = async (target: object) => {
    const bodies = [...paths, "/?guest=web1", "/?guest=web2"].map(
      (path) =>
        new Promise<string>((resolve, reject) =>
          get({ ...target, path }, (reply) => resolve(text(reply))).on("error", reject),
        ),
    );
    return (await Promise.all(bodies)).join("\n");
  };
  const [host, port] = api.httpAddress?.split(":") ?? [];
  return { port: await all({ host, port }), socket: await all({ socketPath }) };
}

it.each<[string, Partial<AgentSnapshot>, string]>([
  [
    "a stop",
    claims({ stops: stop("web1"), guests: [{ guest: "web1", stoppedBy: "zelda", ...stopping }] }),
    "web1 is stopped by an operator",
  ],
  ["the shutdown of a stop that was lifted", claims({ guests: [{ guest: "web1", ...stopping }] }), "being stopped"],
  [
    "a stored command",
    { storedOrders: [{ host: "h3", command: "drain", operator: "zelda", from: "h1", serial: 1, isDone: false }] },
    "execute the drain by an operator",
  ],
  [
    "a failing receiver",
    { failingReceivers: [{ kind: "mail", target: "zelda@example.org", problem: "no mailbox zelda" }] },
    "h1 cannot send notifications",
  ],
  ["a job that waits", { jobs: [job("waiting")] }, "berth get jobs"],
  ["a job that failed", { jobs: [job("failed")] }, "berth get jobs"],
  [
    "a failed maintenance",
    claims({ maintenance: { host: "h2", run: 1, step: "failed", dueAtMs: nowMs, reason: quoted } }),
    "The maintenance of h2 has failed",
  ],
  [
    "a failed backup",
    {
      backups: new Map([
        ["h2", { version: 1, isSetUp: true, guests: [{ guest: "web2", sinceMs: nowMs, problem: quoted }] }],
      ]),
    },
    "failed",
  ],
  [
    "an earlier release's report about a stopped guest",
    {
      ...claims({ stops: stop("web2") }),
      troubles: new Map([
        ["h2", { ...problems, ailing: [{ guest: "web2", condition: "crashing", why: stopping.reason }] }],
      ]),
    },
    "web2 keeps crashing",
  ],
])("names the operator of %s on the socket, and not on the port", async (_, change, shown) => {
  const { port, socket } = await served(change);
  expect(socket).toContain("zelda");
  expect(port).not.toContain("zelda");
  expect(port).toContain(shown);
});

it("names no operator in the list of finished jobs", async () => {
  const jobs = { list: { known: () => [job("undone")] } };
  const { port, socket } = await served({}, (agent) => void Object.assign(agent, { jobs }));
  expect(socket).toContain("zelda");
  expect(port).not.toContain("zelda");
  expect(port).toContain("berth snapshot create web2");
});

it("serves the text of no event on the port, whichever host or release has logged it", async () => {
  const known = Object.values(eventMeanings).flatMap(Object.keys);
  const codes = [...known.filter((code) => code !== "FAILURE_REPORTED"), "OF_A_LATER_RELEASE"];
  const events = codes.map((code, id) => ({ id: id + 1, level: "alarm", code, guest: "web1", text: quoted }) as const);
  for (let first = 0; first < events.length; first += 5) {
    // A guest's panel has its last five events.
    const some = events.slice(first, first + 5);
    const own = await served({}, (agent) => {
      for (const event of some) agent.emit({ ...event, life: 1, at: new Date(nowMs).toISOString() });
    });
    const shared = await served({ journals: new Map([["h2", some.map((event) => ({ ...event, atMs: nowMs }))]]) });
    for (const { port, socket } of [own, shared]) {
      expect(socket).toContain("zelda");
      expect(port).not.toContain("zelda");
    }
  }
});

it("words an event from its code, its guest and the host that logged it", async () => {
  const event = { id: 1, atMs: nowMs, level: "info", code: "CLAIMED", guest: "web2", text: "" } as const;
  expect((await served({ journals: new Map([["h2", [event]]]) })).port).toContain("h2 now owns web2");
});
