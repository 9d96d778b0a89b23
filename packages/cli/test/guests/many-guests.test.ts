import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

/** Serves an agent whose guests obey immediately, and which has lost their events. */
async function serveGuests(names: readonly string[]) {
  const [socketPath, stopped, paths] = [join(testDirectory(), "agent.sock"), new Set<string>(), [] as string[]];
  const off = { state: "off", host: null, owner: null, stopped: { by: "ann", until: null } };
  const running = { state: "running", host: "h1", owner: "h1" };
  const guest = (name: string) => ({ name, protected: true, ...(stopped.has(name) ? off : running) });
  const server = createServer(async (request, response) => {
    paths.push(request.url ?? "");
    const command = JSON.parse((await text(request)) || "{}");
    if (command.kind !== undefined && !command.dry_run)
      stopped[command.kind === "stop" ? "add" : "delete"](command.guest);
    const items = request.url === "/v1/guests" ? names.map(guest) : [];
    response.end(JSON.stringify({ apiVersion: "berth/v1", asSeenBy: "h1", host: "h1", items }));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(socketPath), "listening");
  return { socketPath, requestsFor: (path: string) => paths.filter((each) => each === path).length };
}

it("stops and starts many guests with a few lists of them, and waits only once for missing events", async () => {
  const names = Array.from({ length: 30 }, (_, index) => `web${index}`);
  const { socketPath, requestsFor } = await serveGuests(names);
  const stop = await run(["stop", ...names, "--yes", "--socket", socketPath]);
  expect(stop.exitCode, stop.stderr).toBe(0);
  expect(stop.stderr).toMatch(/web29 is stopped by ann.*a quorum has recorded it.*web0 is off.*web29 is off/s);
  expect(["/v1/guests", "/v1/status"].map(requestsFor)).toEqual([3, 1]);

  const start = await run(["start", ...names, "--socket", socketPath]);
  expect(start.stderr).toContain("web29 is running on h1.");
  expect(requestsFor("/v1/guests")).toBe(4);
});
