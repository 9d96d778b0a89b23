/** The API of jobs and the rights that it requires. Only h1 has the fleet key. The first test creates the fleet. */
import { execFile } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { agentClient } from "@berth/agent/api/client";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { expect, test } from "vitest";
import { embeddedHosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";

const { found, berth, stop, stateDir, configFile } = embeddedHosts(["web1", "web2"]);
const api = (host: string) => agentClient({ socketPath: join(stateDir(host), "run/agent.sock") });
const tokenOf = (host: string) => readFileSync(policyTokenPath(stateDir(host)), "utf8");
const newest = async () => (await api("h1").snapshot()).rollout?.newest?.number ?? 0;
const resize = (cpus: number) => ({
  command: { kind: "set", guest: "web1", cpus } as const,
  policy_token: tokenOf("h1"),
});
const isDone = (id: string, host = "h3") =>
  expect.poll(async () => (await api(host).jobs.get(id)).state, waitOptions).toBe("done");

test("a dry run changes nothing, and its job runs once however often it is submitted", async () => {
  await found(thisCheckout, "standard");
  berth("h1", "policy", "push", "--wait");
  const { id, steps, sentences } = await api("h1").jobs.plan(resize(2));
  expect([steps, sentences, await newest()]).toEqual([["policy"], [expect.stringContaining("from 1 to 2")], 1]);
  await api("h1").jobs.submit({ ...resize(2), id });
  await isDone(id);
  expect(await api("h1").jobs.submit({ ...resize(2), id })).toMatchObject({ state: "done", log: [{ number: 2 }] });
  expect(berth("h2", "get", "jobs")).toMatch(new RegExp(`^NAME.*\\n${id.slice(0, 8)} +set web1 +h1 +done.*\\n$`));
  expect(() => berth("h2", "cancel", id.slice(0, 8))).toThrow(/ended with 6.*already done/s);
});

test("neither the socket nor root on a host without the key can change the policy", async () => {
  expect(statSync(policyTokenPath(stateDir("h1"))).mode & 0o077).toBe(0);
  for (const [host, policy_token] of [
    ["h1", undefined],
    ["h1", tokenOf("h2")],
    ["h2", tokenOf("h2")],
  ] as const)
    for (const send of [api(host).jobs.plan, api(host).jobs.submit])
      await expect(send({ ...resize(3), policy_token })).rejects.toMatchObject({ code: "NOT_AUTHORISED" });
  expect(berth("h1", "audit")).toContain("refused: set web1");
  expect(await newest()).toBe(2);
});

test("the API refuses what the command line refuses", async () => {
  const command = { kind: "create-snapshot", guest: "web1", name: "1" } as const;
  await expect(api("h1").jobs.submit({ command })).rejects.toThrow("not a mere number");
  await expect(api("h1").jobs.submit(resize(0))).rejects.toThrow("command.cpus");
  expect(() => berth("h1", "set", "web11", "--cpus", "2")).toThrow(/ended with 4.*Did you mean web1\?/s);
});

test("a held guest is neither changed while it runs nor deleted", async () => {
  berth("h1", "hold", "guest/web1", "--for", "10m");
  await expect(api("h1").jobs.submit(resize(3))).rejects.toThrow("guest web1 is held");
  expect(() => berth("h1", "delete", "web1", "--yes")).toThrow(/ended with 6.*is held/s);
  berth("h1", "hold", "guest/web1", "--end");
});

test("of two simultaneous jobs for a guest one is refused, and another guest's job is not", async () => {
  const deletion = { ...resize(1), command: { kind: "delete", guest: "web2" } as const };
  const results = await Promise.allSettled([resize(3), resize(4), deletion].map(api("h1").jobs.submit));
  expect(results.flatMap((each) => (each.status === "rejected" ? each.reason.message : []))).toEqual([
    expect.stringContaining("another command is still working on web1"),
  ]);
  for (const each of results) if (each.status === "fulfilled") await isDone(each.value.id);
  const promises = async () =>
    (await api("h2").snapshot()).policy.promises.map(({ name, resources }) => `${name} ${resources.cpus}`);
  await expect.poll(promises, waitOptions).toEqual([`web1 ${results[0]?.status === "fulfilled" ? 3 : 4}`]);
});

const resources = async () => (await api("h1").snapshot()).policy.promises[0]?.resources;

test("simultaneous commands that change only the policy take turns, also for a guest that is stopped and held", async () => {
  berth("h1", "stop", "web1");
  berth("h1", "hold", "guest/web1", "--for", "10m");
  const set = (option: string) =>
    promisify(execFile)(join(thisCheckout, "packages/cli/bin/berth.js"), [
      "set",
      "web1",
      option,
      "--config",
      configFile("h1"),
    ]);
  await Promise.all(["--cpus=5", "--memory=96M"].map(set));
  expect(await resources()).toMatchObject({ cpus: 5, memoryKib: 96 * 1024 });
  berth("h1", "hold", "guest/web1", "--end");
});

test("without a quorum, a command can change the policy but not the storage", async () => {
  const { host } = await api("h1").jobs.plan(resize(6));
  const voter = host === "h3" ? "h2" : "h3";
  berth("h1", "fleet", "voters", "--set", voter);
  const claims = async () => (await api("h1").snapshot()).claims;
  await expect.poll(async () => (await claims()).config.voters.map((each) => each.host), waitOptions).toEqual([voter]);
  await stop(voter);
  await expect.poll(() => api("h1").jobs.plan(resize(6)), waitOptions).toBeDefined();
  await isDone((await api("h1").jobs.submit(resize(6))).id, "h1");
  await expect.poll(resources, waitOptions).toMatchObject({ cpus: 6 });
  await expect.poll(async () => (await claims()).leaseRemainingMs, waitOptions).toBeLessThanOrEqual(0);
  berth("h1", "set", "web1", "--cpus", "7");
  expect(await resources()).toMatchObject({ cpus: 7 });
  expect(() => berth("h1", "snapshot", "create", "web1", "first")).toThrow(/ended with 6.*no quorum/s);
});
