/**
 * No other work in an agent can make it lose its lease. strace blocks selected system calls of individual threads, and
 * shows which files the lease thread accesses.
 *
 * @module-tag strace
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { Incident } from "../../support/fleet/incident.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 300_000 });

const guests = ["h1", "h2", "h3"].map((host) => ({ name: `on-${host}`, host }));
const names = guests.map(({ name }) => name);
let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ profile: "lan", guests, later: ["new"] });
});

afterAll(async () => {
  await fleet?.stop();
});

/** Attaches strace to a thread. Resolves with a function that detaches and returns the trace. */
async function trace(thread: number, ...options: string[]): Promise<() => Promise<string>> {
  const tracer = spawn("strace", ["-p", String(thread), ...options], { stdio: ["ignore", "ignore", "pipe"] });
  const closed = once(tracer, "close");
  onTestFinished(() => void tracer.kill("SIGKILL"));
  let output = "";
  tracer.stderr.on("data", (text) => {
    output += text;
  });
  await expect.poll(() => output, { timeout: 10_000 }).toContain("attached");
  return async () => {
    tracer.kill("SIGKILL");
    await closed;
    return output;
  };
}

function leaseThreadOf(host: FleetHost): number {
  const tasks = `/proc/${host.daemon("agent").pid}/task`;
  return Number(readdirSync(tasks).find((task) => readFileSync(`${tasks}/${task}/comm`, "utf8") === "lease\n"));
}

it("guests keep running while every main thread is blocked, and the lease thread accesses only the run directory", async () => {
  const incident = await Incident.begin(fleet, "all main threads blocked for three leases", names);
  const stopTrace = await trace(leaseThreadOf(fleet.host("h1")), "-y", "-e", "trace=%file,%desc", "-s", "0");
  const block = ["-e", "trace=/^epoll_p?wait", "-e", "inject=/^epoll_p?wait:delay_enter=60s"];
  const blocks = await Promise.all(fleet.hosts.map((host) => trace(host.daemon("agent").pid, ...block)));
  incident.fault();
  await fleet.pass(3 * fleet.profile.fenceMs);
  const paths = new Set((await stopTrace()).match(/(?<=(?<!AT_FDCWD)[<"])\/[^>"]*/g));
  await Promise.all(blocks.map((unblock) => unblock()));
  await incident.finish({ guests: names, undisturbed: names, withinMs: 40_000 });
  // libuv reads the boot-time clock from /proc.
  expect([...paths].sort()).toEqual(["/proc/uptime", "/run/berth/dead-man-lease", "/run/berth/dead-man-lease.new"]);
  expect((await fleet.host("h1").snapshot()).leaseChannel?.extensions).toBeGreaterThan(0);
});

it("a firewall that admits only TCP is reported", async () => {
  const drop =
    "add table inet wall; add chain inet wall in { type filter hook input priority 0; }; add rule inet wall in udp dport 7946 drop";
  expect((await fleet.host("h1").snapshot()).leaseChannel?.problems).toEqual([]);
  await Promise.all(fleet.hosts.map(({ libvirtd }) => libvirtd.run("nft", drop)));
  const problems = async () => (await fleet.host("h1").snapshot()).leaseChannel?.problems.toSorted();
  await expect
    .poll(problems, { timeout: 60_000, interval: 500 })
    .toEqual(["h2", "h3"].map((host) => `voter ${host} answers over TCP, but not over UDP`));
});

it("guests keep running behind a TCP-only firewall while every state disk stalls during a claim", async () => {
  const incident = await Incident.begin(fleet, "all state disks stall for three leases", names);
  const calls = "pwrite64,fdatasync";
  const stall = ["-f", "-e", `trace=${calls}`, "-e", `inject=${calls}:delay_enter=60s`];
  const stalls = await Promise.all(fleet.hosts.map((host) => trace(host.daemon("agent").pid, ...stall)));
  incident.fault();
  fleet.setPolicy([...guests, { name: "new", host: "h1" }]);
  await fleet.pass(3 * fleet.profile.fenceMs);
  for (const output of await Promise.all(stalls.map((end) => end()))) expect(output).toContain("pwrite64(");
  await incident.finish({ guests: [...names, "new"], undisturbed: names, withinMs: 40_000 });
});
