/** Walks through the tables, so that a new route or command is refused unless somebody adds it here. */
import { existsSync } from "node:fs";
import { operatorSocket } from "@berth/runtime/config/agent-config";
import { expect, it } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { requireAllowed } from "../../src/api/operator-rights.ts";
import { routes } from "../../src/api/route-table.ts";
import { guestCommands } from "../../src/commands/command-table.ts";
import { commandTable } from "../../src/operations/command-table.ts";
import { ApiFixture } from "./api-fixture.ts";

async function helpDesk() {
  const fixture = new ApiFixture();
  const { agent } = await fixture.serve({ operatorGroup: String(process.getgid?.()) });
  fixture.socketPath = operatorSocket(fixture.socketPath);
  const post = async (path: string, body: object) => (await fixture.raw("POST", path, JSON.stringify(body))).status;
  return { fixture, agent, post };
}

it("beyond the views, the help desk reaches only the routes of its tasks", async () => {
  const { fixture } = await helpDesk();
  const reached: string[] = [];
  for (const { method, path } of routes.filter(({ permission }) => !["public", "observer"].includes(permission)))
    if ((await fixture.raw(method, path, method === "POST" ? "{}" : undefined)).status !== 403) reached.push(path);
  const consoles = ["", "/HOST/read", "/HOST/write", "/HOST/close"].map((rest) => `/v1/consoles${rest}`);
  expect(reached).toEqual(["/v1/operate", "/v1/orders", ...consoles, "/v1/jobs", "/v1/backups/list"]);
  expect((await fixture.raw("GET", "/v1/guests")).status).toBe(200);
});

it("of all commands, it may start, stop, reboot and back up", () => {
  const isAllowed = (granted: string) => (kind: string) => {
    try {
      requireAllowed({ granted, agent: fakeAgent() } as never, { kind } as never);
      return true;
    } catch {
      return false;
    }
  };
  const kinds = [...Object.keys(commandTable), ...guestCommands.keys()];
  expect(kinds.filter(isAllowed("operator"))).toEqual(["reboot", "start", "stop", "back-up"]);
  expect(kinds.filter(isAllowed("admin"))).toEqual(kinds);
  const scheduled = { kind: "back-up", guest: "web1", scheduled: true } as const;
  expect(() => requireAllowed({ granted: "operator" } as never, scheduled)).toThrow("may only view");
});

it("each route that takes commands applies that list, also to a dry run", async () => {
  const { agent, post } = await helpDesk();
  const refused = [
    await post("/v1/operate", { kind: "drain" }),
    await post("/v1/operate", { kind: "drain", dry_run: true }),
    await post("/v1/orders", { host: "h2", operator: "ann", command: { kind: "drain" } }),
    await post("/v1/jobs", { command: { kind: "revert-snapshot", guest: "web1", name: "one" } }),
    await post("/v1/backups/list", { from: "/root" }),
  ];
  expect(refused).toEqual([403, 403, 403, 403, 403]);
  expect([...agent.operated, ...agent.ordered]).toEqual([]);
  expect(await post("/v1/operate", { kind: "reboot", guest: "web1", force: false })).not.toBe(403);
});

it("has no socket unless its group is configured", async () => {
  const fixture = new ApiFixture();
  await fixture.serve();
  expect(existsSync(operatorSocket(fixture.socketPath))).toBe(false);
});

it.each(["start", "stop"] as const)("may %s a stopped guest, unless an open job has stopped it", (kind) => {
  const attempt = (by: string) => () => {
    const base = fakeAgent().snapshot();
    const claims = { ...base.claims, stops: [{ guest: "web1", serial: 1, by, isConfirmed: true }] };
    const jobs = [{ id: "1234abcd5678", state: "running" }];
    const context = { granted: "operator", agent: fakeAgent(() => ({ ...base, claims, jobs }) as never) };
    requireAllowed(context as never, { kind, guest: "web1", operator: "bob" });
  };
  expect(attempt("ann")).not.toThrow();
  expect(attempt("job 99999999 of root")).not.toThrow();
  expect(attempt("job 1234abcd of root")).toThrow("web1 is stopped by job 1234abcd");
});
