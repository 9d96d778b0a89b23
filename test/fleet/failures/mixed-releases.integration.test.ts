/**
 * A fleet is upgraded one host at a time and may run mixed releases for days. Each host here is a real agent and
 * dead-man with libp2p and the embedded hypervisor. The released version bootstraps the fleet.
 */
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { executionIntervals, executionOverlaps, monotonicMs, readExecutions } from "@berth/drivers/embedded/index";
import { expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { latestCheckout as old } from "../../support/released-checkout.ts";

const guests = ["web1", "web2", "web3"];
const { found, start, stop, berth, guestHosts, allRun, stateDir } = embeddedHosts(guests);

function overlapMs(): number {
  const intervals = hosts.flatMap((host) =>
    executionIntervals(host, readExecutions(join(stateDir(host), "embedded.json")).entries),
  );
  expect(intervals.length).toBeGreaterThanOrEqual(guests.length);
  return Math.max(0, ...executionOverlaps(intervals, monotonicMs()).map(({ durationMs }) => durationMs));
}

/** Takes and ends a hold, and checks that no host has received a message that it cannot parse. */
async function checkHolds(host: string): Promise<void> {
  berth(host, "hold", "--for", "1h");
  berth(host, "hold", "--end");
  for (const each of hosts) {
    const { counters } = await agentClient({ socketPath: join(stateDir(each), "run/agent.sock") }).snapshot();
    expect(counters.malformed, each).toBe(0);
  }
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
      if (guestHosts(host).get(guest) === to) continue;
      const move = (...more: string[]) => berth(host, "move", guest, "--to", to, ...more);
      await expect.poll(() => move("--dry-run"), waitOptions).toMatch(/ live +64MiB/);
      move("--timeout", "2m");
      await expect.poll(() => guestHosts(host).get(guest), waitOptions).toBe(to);
    }
    await checkHolds(host);
    const versions = berth(host, "get", "hosts", "-o", "json").match(/"release": "[^"]*"/g) ?? [];
    expect(versions.length).toBe(hosts.length);
  }
  expect(overlapMs()).toBe(0);
}, 900_000);
