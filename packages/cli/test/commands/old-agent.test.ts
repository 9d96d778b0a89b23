/** During an upgrade the new CLI talks to a running agent of 0.2.0, which executes whatever is well-formed. */
import { createServer, request } from "node:http";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { showFleet } from "../support/shown-agent.ts";
import { run } from "../support/terminal-double.ts";

const unknownTo020 = /"(strict|dry_run|allow_stranded|skip_held|takeover)"/;

/** Handles operator commands as that release does, and passes every other request on. */
async function withOldAgent(line: string) {
  const { agent, folder } = await showFleet();
  const executed: unknown[] = [];
  const server = createServer(async (incoming, response) => {
    const { url: path, method } = incoming;
    const body = (await incoming.toArray()).join("");
    if (path === "/v1/consoles") {
      response.writeHead(404).end('{"error":{"code":"NOT_FOUND","message":"this agent has nothing at /v1/consoles"}}');
    } else if (path !== "/v1/operate" && path !== "/v1/orders") {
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
  const socketPath = join(folder, "old.sock");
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
])("still refuses %s", async (line) => {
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
])("sends %s in the released form", async (line, executed) => {
  expect(await withOldAgent(line)).toEqual({ exitCode: 0, executed });
});

it.each(["reboot web1", "stop web1", "start web1", "console web1", "cordon --anyway", "uncordon"])(
  "fails for %s, which that agent does not know",
  async (line) => {
    expect(await withOldAgent(line)).toEqual({ exitCode: 1, executed: [] });
  },
);
