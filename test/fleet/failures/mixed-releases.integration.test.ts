/**
 * A fleet is upgraded one host at a time and may run mixed releases for days. Each host here is a real agent and
 * dead-man with libp2p and the embedded hypervisor. The released version bootstraps the fleet.
 */
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { executionIntervals, executionOverlaps, monotonicMs, readExecutions } from "@berth/drivers/embedded/index";
import { expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { releasedCheckout as old } from "../../support/released-checkout.ts";

const guests = ["web1", "web2", "web3"];
const { found, start, stop, berth, guestHosts, allRun, releases, stateDir } = embeddedHosts(guests);

function overlapMs(): number {
  const intervals = hosts.flatMap((host) =>
    executionIntervals(host, readExecutions(join(stateDir(host), "embedded.json")).entries),
  );
  expect(intervals.length).toBeGreaterThanOrEqual(guests.length);
  return Math.max(0, ...executionOverlaps(intervals, monotonicMs()).map(({ durationMs }) => durationMs));
}

/**
 * Tests holds after `host` was upgraded. With one upgraded host, no majority supports holds. With two, the third must
 * be excluded with `--without`, and must receive no message that it cannot parse.
 */
async function checkHolds(host: string): Promise<void> {
  const hold = (...args: string[]) => berth(host, "hold", ...args);
  if (host === "h1")
    return expect(() => hold("--for", "1h")).toThrow(/ended with 6\n.*no quorum.*h2 does not support holds/);
  if (host === "h2")
    expect(() => hold("--for", "1h")).toThrow(/ended with 6\n.*the release on h3 does not support holds/);
  hold("--for", "1h", ...(host === "h2" ? ["--without", "h3"] : []));
  hold("--end");
  const { counters } = await agentClient({ socketPath: join(stateDir("h3"), "run/agent.sock") }).snapshot();
  expect(counters.malformed).toBe(0);
}

/** Tests commands that the old release lacks, with h1 upgraded and web1 running on h2, which is not. */
function checkUnsupportedCommands(): void {
  expect(() => berth("h1", "stop", "web1")).toThrow(/ended with 6\n.*the release on h2.* does not support stops/);
  for (const line of ["reboot web1", "console web1", "cordon h2 --anyway"])
    expect(() => berth("h1", ...line.split(" "))).toThrow(/ended with 1\n.* h2 is too old/);
}

it("upgrades a fleet from the released version host by host, moves guests in both directions, and never runs one twice", async () => {
  await found(old, "standard");
  for (const host of hosts) {
    await stop(host);
    start(host, thisCheckout);
    await allRun();
    // Move a guest from the upgraded host to the next host, and back.
    const next = hosts[(hosts.indexOf(host) + 1) % hosts.length] ?? "h1";
    for (const [guest, to] of [
      ["web1", next],
      ["web1", host],
    ] as const) {
      if (to === "h1" && host === "h1") checkUnsupportedCommands();
      if (guestHosts(host).get(guest) === to) continue;
      const isLive = [guestHosts(host).get(guest) ?? "", to].every((end) => releases.get(end) === thisCheckout);
      const move = (...more: string[]) => berth(host, "move", guest, "--to", to, ...more);
      await expect
        .poll(() => move("--dry-run"), waitOptions)
        .toMatch(isLive ? / live +64MiB/ : / boot .* upgrade Berth/);
      move("--boot", "--timeout", "2m");
      await expect.poll(() => guestHosts(host).get(guest), waitOptions).toBe(to);
    }
    await checkHolds(host);
    const versions = berth(host, "get", "hosts", "-o", "json").match(/"release": "[^"]*"/g) ?? [];
    expect(versions.length).toBe(hosts.length);
  }
  expect(overlapMs()).toBe(0);
}, 900_000);
