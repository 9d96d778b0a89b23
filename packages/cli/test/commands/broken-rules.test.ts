import { expect, it } from "vitest";
import { startFakeFleet } from "../support/fake-agent.ts";
import { fleetSnapshot } from "../support/fleet-fixture.ts";
import { run } from "../support/terminal-double.ts";

const guests = Object.entries({ web1: "h1", web2: "h2", web3: "h3" }).map(([guest, host]) => ({
  guest,
  host,
  placementKey: "any",
  memoryKib: 0,
  wishes: { apart: ["web"] },
}));

it.each([
  ["release web1 --to h2", "web1 on h2 breaks apart=web, because it shares that host with web2"],
  ["takeover web3 --from h3 --i-have-fenced h3", "web3 on h1 breaks apart=web, because it shares that host with web1"],
  ["accept-data web3", "web3 on h1 breaks apart=web, because it shares that host with web1"],
])("%s warns of a broken rule before it asks, and is not refused", async (line, warning) => {
  const { agent } = await startFakeFleet();
  agent.setSnapshot(fleetSnapshot({ books: () => ({ hosts: [], guests }) }));
  const argv = [...line.split(" "), "--operator", "ann", "--socket", agent.socketPath];
  const { exitCode, stderr } = await run(argv, { answers: ["y"] });
  expect(stderr.split("Go on?")[0]).toContain(`warning: ${warning}.\n`);
  expect(exitCode).toBe(0);
});

it("asks the owner for the rules if this host's policy lacks the guest", async () => {
  const { agent } = await startFakeFleet();
  const broken_rules = [{ guest: "web2", host: "h1", rule: "with=shop", reason: "web2 on h1 breaks with=shop" }];
  agent.setMoveHandler((from, call) => (from === "h2" && call === "plan" ? { broken_rules } : {}));
  const { exitCode, stderr } = await run(["release", "web2", "--to", "h1", "--socket", agent.socketPath]);
  expect(stderr).toContain("warning: web2 on h1 breaks with=shop.\n");
  expect(exitCode).toBe(0);
});
