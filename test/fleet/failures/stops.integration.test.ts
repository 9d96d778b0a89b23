/** The tests share one fleet, which the first one founds. */
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";

/** A hold message has room for about 200 of these. */
const guests = Array.from({ length: 230 }, (_, n) => `build-runner-${100 + n}`);
const [first = "", ...others] = guests;
const { found, start, stop, berth, guestHosts, stateDir } = embeddedHosts(guests);
const client = (host: string) => agentClient({ socketPath: join(stateDir(host), "run/agent.sock") });
const operate = (host: string, kind: "stop" | "start", guest: string) =>
  client(host).operate({ command: { kind, guest, operator: "ann" } });

async function stoppedCount(host: string): Promise<number> {
  const { stops = [] } = (await client(host).snapshot()).claims;
  return stops.filter(({ remainingMs }) => remainingMs !== 0).length;
}

/** The guest's claim changes with every stop, even if it starts again at once. */
const claimOf = async (host: string) =>
  (await client(host).snapshot()).claims.guests.find(({ guest }) => guest === first)?.claim;

it("starts a guest that was stopped before its host was cordoned", async () => {
  await found(thisCheckout, "standard", { pass_period: 60 });
  const owner = guestHosts("h1").get(first) ?? "";
  berth("h1", "stop", first, "--yes");
  for (const host of hosts) berth(host, "cordon", "--anyway");
  berth("h1", "start", first);
  expect(guestHosts("h1").get(first)).toBe(owner);
  for (const host of hosts) berth(host, "uncordon");
}, 300_000);

it("stops more guests than one message holds, and a host that was away brings none of their stops back", async () => {
  for (const guest of guests) await operate("h1", "stop", guest);
  for (const host of hosts) await expect.poll(() => stoppedCount(host), waitOptions).toBe(guests.length);
  await expect.poll(() => guestHosts("h2").size, waitOptions).toBe(0);
  expect(berth("h3", "describe", `guest/${first}`)).toContain("stopped by ann");

  await stop("h3");
  await operate("h2", "start", first);
  await expect.poll(() => guestHosts("h2").has(first), waitOptions).toBe(true);
  const claim = await claimOf("h2");
  for (const guest of others) await operate("h2", "start", guest);
  start("h3", thisCheckout);
  await expect.poll(() => stoppedCount("h3"), waitOptions).toBe(0);
  await expect.poll(() => guestHosts("h3").size, waitOptions).toBe(guests.length);
  expect(await claimOf("h2")).toEqual(claim);
}, 600_000);

it("forgets a stop that found no quorum", async () => {
  const owner = guestHosts("h1").get(first) ?? "";
  const away = hosts.filter((host) => host !== owner);
  await Promise.all(away.map(stop));
  await expect(operate(owner, "stop", first)).rejects.toThrow(/no quorum/);
  await expect.poll(() => stoppedCount(owner), waitOptions).toBe(0);
  for (const host of away) start(host, thisCheckout);
  for (const host of hosts) await expect.poll(() => guestHosts(host).has(first), waitOptions).toBe(true);
}, 300_000);
