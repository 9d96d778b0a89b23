import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

const verification = { command: "backup verify db", guests: ["verification/db"], steps: ["verify-backups"], log: [] };
const conflict = { code: "REFUSED", message: "another command is still working", condition: "JOB_CONFLICT" };

/** Serves an agent whose schedule verifies the backups of db. That job ends once it has been listed. */
async function verifyBesideSchedule(guest: string, begins: "before the command" | "after its plan") {
  const directory = testDirectory();
  const socketPath = join(directory, "agent.sock");
  let scheduled = begins === "before the command" ? "running" : "due";
  const respond = (method: string | undefined, body: string): [number, object] => {
    if (method === "GET") {
      const items = scheduled === "running" ? [{ ...verification, id: "scheduled", state: "running" }] : [];
      if (scheduled === "running") scheduled = "done";
      return [200, { items }];
    }
    if (scheduled === "running" && guest === "db") return [409, { error: conflict }];
    if (!JSON.parse(body).dry_run) return [202, { ...verification, id: "own", state: "done", error: null }];
    if (scheduled === "due") scheduled = "running";
    return [200, { id: "own", host: "h1", steps: verification.steps, sentences: [], effects: [] }];
  };
  const server = createServer(async (request, response) => {
    const [status, body] = respond(request.method, await text(request));
    response.writeHead(status).end(JSON.stringify(body));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(socketPath), "listening");
  return run(["backup", "verify", guest, "--socket", socketPath, "--state-dir", directory]);
}

it.each(["before the command", "after its plan"] as const)(
  "a verification waits for the one that the schedule begins %s",
  async (begins) => {
    const { exitCode, stderr } = await verifyBesideSchedule("db", begins);
    expect(exitCode, stderr).toBe(0);
  },
);

it("a verification does not wait for that of another guest", async () => {
  expect(await verifyBesideSchedule("web", "before the command")).toMatchObject({ exitCode: 0, stderr: "" });
});
