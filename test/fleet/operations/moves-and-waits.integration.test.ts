/** The plans of moves, and commands that wait, with real agents. The first test creates the fleet. */
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { expect, test } from "vitest";
import { type RunInit, run } from "../../../packages/cli/test/support/terminal-double.ts";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";

const tags = { app: "with=shop", cache: "with=shop", dns1: 'apart=dns", "prefer=ssd', dns2: "apart=dns" };
const { found, berth, start, stop, guestHosts, stateDir, configFile } = embeddedHosts(Object.keys(tags));
const api = (host: string) => agentClient({ socketPath: join(stateDir(host), "run/agent.sock") });
const type = (host: string, line: string, init?: RunInit) =>
  run([...line.split(" "), "--config", configFile(host)], init);
const hostOf = (guest: string) => guestHosts("h1").get(guest) ?? "";
const rulesIn = (text: string) => [...text.matchAll(/^warning: \w+ on \w+ breaks (\S+),/gm)].map(([, rule]) => rule);

test("a move, its dry run and the API's plans name the rules that it breaks", async () => {
  await found(thisCheckout, "standard");
  for (const [guest, to] of Object.entries({ app: "h3", cache: "h3", dns1: "h1", dns2: "h2" }))
    if (hostOf(guest) !== to) berth("h1", "move", guest, "--to", to);
  const policy = join(dirname(configFile("h1")), "promises.cf");
  const tag = (line: string, guest: keyof typeof tags) => `${line} meta => { "${tags[guest]}" },`;
  writeFileSync(policy, readFileSync(policy, "utf8").replace(/^ {2}"(\w+)"$/gm, tag));
  berth("h1", "policy", "push", "--wait");

  const dryRun = await type("h3", "move dns1 --to h2 --dry-run");
  expect(rulesIn(dryRun.stderr)).toEqual(["apart=dns", "prefer=ssd"]);
  expect(dryRun.stdout).toContain("shares that host with dns2");
  const broken_rules = [{ guest: "app", host: "h1", rule: "with=shop" }];
  expect(await api("h2").move("h3", "plan", { guest: "app", to: "h1" })).toMatchObject({ broken_rules });
  for (const command of [
    { kind: "release", guest: "app", to: "h1" } as const,
    { kind: "claim", guest: "app" } as const,
  ])
    expect(await api("h1").operate({ command, dry_run: true, strict: true })).toMatchObject({ broken_rules });
  expect(rulesIn((await type("h1", "release app --to h2", { answers: ["n"] })).stderr)).toEqual(["with=shop"]);

  const moved = await type("h3", "move dns1 --to h2");
  expect(rulesIn(moved.stderr)).toEqual(["apart=dns", "prefer=ssd"]);
  expect(moved.exitCode).toBe(0);
  await expect.poll(() => hostOf("dns1"), waitOptions).toBe("h2");
}, 300_000);

test("status notes a guest that is not with its group, until the move that it names", async () => {
  const finding = async () =>
    (await api("h2").status()).items[0]?.findings.find(({ code }) => code === "AFFINITY_BROKEN");
  const rules = async () => (await api("h2").status()).items[0]?.broken_rules?.map(({ rule }) => rule);
  berth("h1", "move", "app", "--to", "h1");
  await expect.poll(rules, waitOptions).toContain("with=shop");
  expect((await finding())?.lines).toContain("cache on h3 breaks with=shop");
  await expect.poll(() => hostOf("app"), waitOptions).toBe("h1");
  berth("h1", "move", "app");
  await expect.poll(() => hostOf("app"), waitOptions).toBe("h3");
  await expect.poll(rules, waitOptions).not.toContain("with=shop");
}, 300_000);

test("a drain that keeps a group together names no rule", async () => {
  const { moves = [] } = await api("h3").operate({ command: { kind: "drain", migrate: {} }, dry_run: true });
  expect(moves.map(({ guest, broken_rules }) => [guest, broken_rules])).toEqual([
    ["app", undefined],
    ["cache", undefined],
  ]);
});

/** Types a command, and restarts the host's agent once the output matches. */
async function withRestart(host: string, line: string, sign: RegExp) {
  let restarted: Promise<void> | undefined;
  const onOutput = (text: string) => {
    if (sign.test(text)) restarted ??= stop(host).then(() => start(host, thisCheckout));
  };
  const result = await type(host, line, { onOutput });
  await restarted;
  return result;
}

test("a job is followed through a restart of the agent", async () => {
  const { exitCode, stderr } = await withRestart("h1", "delete cache --yes", /If you keep policy files/);
  expect(stderr).toContain("Waiting: no agent answers");
  expect(exitCode, stderr).toBe(0);
}, 300_000);

test("status lists a drain that cannot end yet", async () => {
  for (const host of hosts) await expect.poll(() => guestHosts(host).size, waitOptions).toBe(3);
  // A drain without `migrate` leaves a guest where it is while no other host accepts it.
  for (const host of ["h1", "h2"]) berth(host, "cordon", "--anyway");
  await api("h3").operate({ command: { kind: "drain" } });
  const line = "Operations drain h3 on h3: running (h3 still owns 1 guest: app)";
  await expect.poll(() => berth("h1", "status"), waitOptions).toContain(line);
  berth("h3", "undrain");
  for (const host of ["h1", "h2"]) berth(host, "uncordon");
}, 300_000);
