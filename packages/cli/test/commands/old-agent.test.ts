/** During an upgrade, the new CLI talks to a 0.2.0+500fbbe agent, which executes commands without safety checks. */
import { mkdtempSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { type FakeFleet, startFakeFleet } from "../support/fake-agent.ts";
import { startMigratingFleet } from "../support/migrating-fleet.ts";
import { run } from "../support/terminal-double.ts";

const unknownTo020 = /"(strict|dry_run|allow_stranded|skip_held|takeover|migrate|balance)"/;
const unknownToE1c7737 = /"(migrate|balance)"/;

/** Runs a command through a proxy that handles operator commands as the release does and forwards the rest. */
async function withOldAgent(line: string, fleet?: FakeFleet, release: "500fbbe" | "e1c7737" = "500fbbe") {
  const { agent, directory: folder } = fleet ?? (await startFakeFleet());
  const executed: unknown[] = [];
  const server = createServer(async (incoming, response) => {
    const { url: path, method } = incoming;
    const body = (await incoming.toArray()).join("");
    const isCommand = path === "/v1/operate" || path === "/v1/orders";
    if (path === "/v1/consoles") {
      response.writeHead(404).end('{"error":{"code":"NOT_FOUND","message":"this agent has nothing at /v1/consoles"}}');
    } else if (!isCommand || (release === "e1c7737" && !unknownToE1c7737.test(body))) {
      request({ socketPath: agent.socketPath, path, method, agent: false }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 500)),
      ).end(body);
    } else if (unknownTo020.test(body)) {
      response.writeHead(400).end('{"error":{"code":"OPERATION_INVALID","message":"the request: Unrecognized key"}}');
    } else {
      executed.push(JSON.parse(body));
      response.writeHead(202).end("{}");
    }
  });
  const socketPath = join(mkdtempSync(join(folder, "old-")), "agent.sock");
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  onTestFinished(() => void server.close());
  const { exitCode } = await run([...line.split(" "), "--socket", socketPath], { environment: { USER: "ann" } });
  return { exitCode, executed };
}

it.each([
  "confirm-dead h2 --i-have-fenced h2",
  "takeover web2 --from h2 --i-have-fenced h2",
  "reset-quorum --dead h3 --i-have-fenced h3 --reason fire --confirm shop",
  "release web1 --to h3",
  "move web1 --to w",
])("refuses the unsafe command %s although the old agent would not", async (line) => {
  expect(await withOldAgent(line)).toEqual({ exitCode: 6, executed: [] });
});

it.each<[string, object[]]>([
  ["drain --anyway", [{ kind: "drain" }]],
  ["release web2", [{ host: "h2", operator: "ann", command: { kind: "release", guest: "web2" } }]],
  [
    "takeover web3 --from h3 --i-have-fenced h3",
    [
      { kind: "confirm-dead", host: "h3", operator: "ann" },
      { kind: "claim", guest: "web3" },
    ],
  ],
])("sends %s in the format of 0.2.0", async (line, executed) => {
  expect(await withOldAgent(line)).toEqual({ exitCode: 0, executed });
});

it.each(["reboot web1", "stop web1", "start web1", "console web1", "cordon --anyway", "uncordon"])(
  "fails for %s, which the old agent does not support",
  async (line) => {
    expect(await withOldAgent(line)).toEqual({ exitCode: 1, executed: [] });
  },
);

it.each(["500fbbe", "e1c7737"] as const)("plans, refuses, drains and balances for an agent of %s", async (release) => {
  const fleet = await startMigratingFleet();
  fleet.how.db1 = "stay";
  expect(await withOldAgent("drain", fleet, release)).toEqual({ exitCode: 6, executed: [] });
  expect([fleet.started, fleet.agent.operated]).toEqual([[], []]);
  delete fleet.how.db1;
  expect((await withOldAgent("balance --no-wait", fleet, release)).exitCode).toBe(0);
  const { exitCode, executed } = await withOldAgent("drain", fleet, release);
  expect([exitCode, ...executed, ...fleet.agent.operated]).toEqual([0, { kind: "drain" }]);
  const move = { to: "h2", boots: false };
  expect(fleet.started).toMatchObject([{ moves: [move] }, { moves: [move, move], drain: true, operator: "ann" }]);
});
