import { request } from "node:http";
import { agentClient } from "@berth/agent/api/client";
import { expect, it } from "vitest";
import { startMigratingFleet } from "../support/migrating-fleet.ts";
import { run } from "../support/terminal-double.ts";

const live = (guest: string, to = "h2") => ({ guest, to, boots: false });
const drain = { kind: "drain", migrate: {} } as const;

async function start() {
  const fleet = await startMigratingFleet();
  return { ...fleet, client: agentClient({ socketPath: fleet.agent.socketPath }) };
}

it("drains and migrates from one request, although the client disconnects during planning", async () => {
  const { agent, started, planning } = await start();
  const sent = request({ socketPath: agent.socketPath, path: "/v1/operate", method: "POST", agent: false });
  const closed = new Promise<void>((resolve) => sent.on("error", () => {}).on("close", resolve));
  planning.delay = async () => {
    sent.destroy();
    await closed;
  };
  sent.end(JSON.stringify({ kind: "drain", migrate: { tuning: { bandwidth: 5 }, boot_after: 9 }, operator: "ann" }));
  await expect.poll(() => agent.operated).toEqual([{ kind: "drain" }]);
  expect(started).toMatchObject([
    { moves: [live("db1"), live("web1")], drain: true, tuning: { bandwidth: 5 }, bootAfter: 9, operator: "ann" },
  ]);
});

it("drains another host with the released peer messages", async () => {
  const { agent, client, started } = await start();
  await client.operate({ command: drain, host: "h2", operator: "ann" });
  expect(started).toMatchObject([{ from: "h2", moves: [live("web2", "h1")], drain: true }]);
  expect(agent.ordered).toEqual([["h2", { kind: "drain" }, "ann"]]);
});

it("starts no migration for a drain without `migrate`", async () => {
  const { agent, client, started } = await start();
  await client.operate({ command: { kind: "drain" }, strict: true });
  expect([agent.operated, started]).toEqual([[{ kind: "drain" }], []]);
});

it("refuses a guest that would stay, for API clients and the CLI alike", async () => {
  const { agent, client, how, started } = await start();
  how.db1 = "stay";
  const message = "no other host would take db1: draining h1 would leave it off (db1: its disk is local)";
  await expect(client.operate({ command: drain })).rejects.toMatchObject({ code: "REFUSED", message });
  const { exitCode, stderr } = await run(["drain", "--socket", agent.socketPath], { answers: ["y"] });
  expect([exitCode, stderr]).toEqual([6, expect.stringContaining(message)]);
  expect(stderr).toMatch(/db1 +h1 .* stay /);
  expect(stderr).not.toContain("Go on?");
  expect((await run(["drain", "--dry-run", "--socket", agent.socketPath])).exitCode).toBe(0);
  expect([agent.operated, started]).toEqual([[], []]);
  await client.operate({ command: { ...drain, allow_stranded: true } });
  expect(started).toMatchObject([{ anyway: true, moves: [{ guest: "db1", boots: true }, live("web1")] }]);
});

it.each(["drain", "balance --boot --no-wait"])("%s never restarts a guest that was shown as live", async (line) => {
  const { agent, how, started } = await start();
  const { exitCode } = await run([...line.split(" "), "--socket", agent.socketPath], {
    answers: ["y"],
    onOutput: (text) => text.includes("Go on?") && Object.assign(how, { db1: "boot", web1: "boot" }),
  });
  expect([exitCode, how.db1, started.length]).toEqual([0, "boot", 1]);
  expect(JSON.stringify(started)).not.toContain('"boots":true');
});

it("migrates a guest that is missing from the confirmed plan, but refuses to restart it", async () => {
  const { agent, client, how, started } = await start();
  const { moves = [] } = await client.operate({ command: drain, dry_run: true });
  const command = { ...drain, migrate: { confirmed: moves.filter(({ guest }) => guest !== "web1") } };
  how.web1 = "boot";
  await expect(client.operate({ command })).rejects.toThrow("would restart web1");
  expect([agent.operated, started]).toEqual([[], []]);
  delete how.web1;
  await client.operate({ command });
  expect(started).toMatchObject([{ moves: [live("db1"), live("web1")] }]);
});

it("balances from one request, and restarts a guest only with `boot`", async () => {
  const { client, how, started } = await start();
  Object.assign(how, { db1: "boot", web1: "boot" });
  const { moves, staying = [] } = await client.operate({ command: { kind: "balance" } });
  expect([moves, staying.length]).toEqual([[], 2]);
  await expect(client.operate({ command: { kind: "balance", confirmed: staying } })).rejects.toThrow("cannot migrate");
  expect(started).toEqual([]);
  await client.operate({ command: { kind: "balance", boot: true } });
  expect(started).toMatchObject([{ from: "h1", moves: [{ to: "h2", boots: true }] }]);
});
