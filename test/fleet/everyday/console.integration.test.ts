/** The agents use the embedded hypervisor. h3 accepts no remote commands, and h4 is an observer. */
import { agentClient } from "@berth/agent/api/client";
import { type RunningApi, startApi } from "@berth/agent/api/start-api";
import { consoleLimits } from "@berth/agent/guests/console/console-calls";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { DaemonFleet } from "../../../packages/agent/test/daemon/daemon-fleet.ts";
import { builtGuest } from "../../../packages/agent/test/daemon/daemon-guests.ts";
import { run } from "../../../packages/cli/test/support/terminal-double.ts";
import { readAudit } from "../../../packages/fleet/src/membership/audit-trail.ts";
import { startClient } from "../../support/console-client.ts";
import { launcher } from "../../support/launcher.ts";
import { ownLoopback } from "../../support/loopback.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const log = { debug() {}, info() {}, warn() {}, error() {} } as never;
const apis = new Map<string, RunningApi>();
let fleet: DaemonFleet;

const socketOf = (host: string) => fleet.host(host).agentConfig.socketPath;
const argsFor = (host: string, line: string) => [...line.split(" "), "--socket", socketOf(host)];
const berth = (host: string, line: string) => run(argsFor(host, line));
const attach = (host: string, line: string) =>
  startClient(process.execPath, launcher, "console", ...argsFor(host, line));
const audit = (host: string) =>
  readAudit(fleet.host(host).home.stateDir).map(({ operator, act, reason }) => `${operator}: ${act}, ${reason}`);
const failure = (exitCode: number, text: string) => ({ exitCode, stdout: "", stderr: expect.stringContaining(text) });

beforeAll(async () => {
  fleet = await DaemonFleet.start({
    hosts: 4,
    witnesses: ["h4"],
    observers: ["h4"],
    guests: [
      builtGuest("web1", { host: "h1" }),
      builtGuest("roamer", { host: "h1|h2" }),
      builtGuest("private", { host: "h3" }),
      builtGuest("idle", { host: "h1", state: "down" }),
    ],
    agent: (host) => ({ remoteOrders: host !== "h3" }),
  });
  for (const { host, agentConfig } of fleet.hosts) {
    const access = { socketGroup: "", observerGroup: String(process.getgid?.()), httpListen: `${ownLoopback()}:0` };
    apis.set(host, await startApi({ agent: fleet.agent(host), config: { ...agentConfig, ...access }, log }));
  }
});

beforeEach(async () => {
  for (const guest of ["web1", "roamer", "private"]) await fleet.agreedOwner(guest);
});

afterAll(async () => {
  await Promise.all([...apis.values()].map((api) => api.close()));
  await fleet?.[Symbol.asyncDispose]();
});

it("relays piped input to a guest on another host, refuses a second user unless forced, and audits both", async () => {
  const ann = attach("h2", "web1 --operator ann");
  await ann.shows("stdout", "web1:~# ");
  expect(await berth("h1", "console web1")).toEqual(failure(6, "in use by ann on h2"));
  const bob = attach("h3", "web1 --operator bob --force --linger 1s");
  const input = "0123456789".repeat(1_000);
  bob.child.stdin.write(`${input}\x03hostname\n`);
  await bob.shows("stdout", "\r\nweb1\r\n");
  bob.child.stdin.end();
  expect([await ann.exitCode, ann.seen.stderr]).toEqual([1, expect.stringContaining("bob on h3 took over")]);
  expect(await bob.exitCode).toBe(0);
  expect(bob.seen.stdout).toBe(`web1:~# ${input}^C\r\nweb1:~# hostname\r\nweb1\r\nweb1:~# `);
  expect(audit("h1")).toEqual([
    "ann: attach to the console of web1, requested on h2",
    "bob: take over the console of web1, requested on h3",
  ]);
  expect(audit("h2")).toEqual(["ann: ask h1 to attach to the console of web1, requested on h2"]);
});

it("reports why it cannot attach", async () => {
  expect(await berth("h2", "console web9")).toEqual(failure(4, "Did you mean web1?"));
  expect(await berth("h2", "console idle")).toEqual(failure(1, "berth explain"));
  expect(await berth("h2", "console web1 --vnc")).toEqual(failure(1, "no VNC display"));
  expect(await berth("h2", "console web1 --listen x")).toEqual(failure(64, "needs --vnc"));
});

it("refuses observers, read-only clients, the status page's port, and other hosts under remote_orders: false", async () => {
  const body = { guest: "private", operator: "eve" };
  expect(await berth("h4", "console web1")).toEqual(failure(5, "h4 is an observer"));
  expect(await run(["console", "web1", "--socket", `${socketOf("h1")}-ro`])).toEqual(failure(5, "read-only"));
  const url = `http://${apis.get("h3")?.httpAddress}/v1/consoles`;
  expect((await fetch(url, { method: "POST", body: JSON.stringify(body) })).status).toBe(405);
  expect(await berth("h1", "console private --operator eve")).toEqual(failure(5, "remote_orders: false"));
  await expect.poll(() => audit("h3")).toContainEqual(expect.stringContaining("eve: refused: attach"));
  expect(await agentClient({ socketPath: socketOf("h3") }).attach(body)).toMatchObject({ host: "h3" });
});

it("loses no lease and keeps its rate limit while a console is flooded in both directions", async () => {
  const client = agentClient({ socketPath: socketOf("h2") });
  const { host, session } = await client.attach({ guest: "web1", operator: "ann" });
  const type = (text: string) => client.console(host, "write", { session, data: btoa(text) });
  const states = await fleet.watch("h1", "web1");
  const leases = () => ["h1", "h2"].map((each) => fleet.snapshot(each).claims.leaseRemainingMs);
  const startMs = performance.now();
  let [bytes, isFlooding, renewals, before] = [0, true, [0, 0], leases()];
  await type("yes\n");
  const typing = (async () => {
    while (isFlooding) await type("x".repeat(consoleLimits.writeBytes));
  })();
  while (Math.min(...renewals) < 3 || bytes < 500_000) {
    bytes += Buffer.byteLength((await client.console(host, "read", { session })).data, "base64");
    const now = leases();
    expect(Math.min(...now)).toBeGreaterThan(0);
    renewals = renewals.map((count, at) => count + Number((now[at] ?? 0) > (before[at] ?? 0) + 100));
    before = now;
  }
  const allowed = (consoleLimits.bytesPerSecond * (performance.now() - startMs)) / 1_000;
  isFlooding = false;
  await typing;
  await client.console(host, "close", { session });
  expect(bytes).toBeLessThanOrEqual(allowed + consoleLimits.windowBytes);
  expect(states()).toEqual([]);
  for (const each of ["h1", "h2"]) expect(fleet.host(each).lines.join("\n")).not.toMatch(/flooded|slow-reader/i);
});

it("reattaches after a live migration and a restart, and detaches on SIGTERM", async () => {
  const from = await fleet.agreedOwner("roamer");
  const to = from === "h1" ? "h2" : "h1";
  const { child, shows, exitCode } = attach("h3", "roamer");
  await shows("stderr", `Attached to roamer on ${from}.`);
  await expect.poll(async () => (await berth(from, `move roamer --to ${to}`)).exitCode, { timeout: 60_000 }).toBe(0);
  await shows("stderr", `has stopped or left ${from}; waiting to reattach.`);
  await shows("stderr", `Reattached to roamer on ${to}.`);
  child.stdin.write("hostname\n");
  await shows("stdout", "\r\nroamer\r\n");
  expect((await berth(to, `release roamer --to ${from}`)).exitCode).toBe(0);
  await shows("stderr", `Reattached to roamer on ${from}.`);
  child.kill();
  expect(await exitCode).toBe(0);
  await agentClient({ socketPath: socketOf(from) }).attach({ guest: "roamer", operator: "next" });
});

it("reports an owner that is unreachable, and reattaches when it is back", async () => {
  const { shows } = attach("h2", "web1");
  await shows("stdout", "web1:~# ");
  await fleet.stopAgent("h1");
  expect(await berth("h3", "console web1")).toEqual(failure(3, "h1 cannot be reached from h3"));
  await fleet.startAgent("h1");
  await shows("stderr", "Reattached to web1 on h1.");
});
