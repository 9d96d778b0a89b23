import { expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { stopTableCheckout as old } from "../../support/released-checkout.ts";

const { found, start, stop, berth, guestHosts } = embeddedHosts(["web1", "web2", "web3"]);

async function expectRunning(guests: readonly string[]): Promise<void> {
  for (const host of hosts) await expect.poll(() => [...guestHosts(host).keys()].sort(), waitOptions).toEqual(guests);
}

/** Repeats the command until the restarted hosts have a quorum again. */
async function command(host: string, line: string): Promise<void> {
  await expect.poll(() => berth(host, ...line.split(" ")), waitOptions).toBeDefined();
}

const stoppedOn = (host: string): string[] =>
  JSON.parse(berth(host, "get", "guests", "-o", "json")).items.flatMap((guest: { name: string; stopped?: object }) =>
    guest.stopped === undefined ? [] : [guest.name],
  );

it("keeps stops in force through an upgrade and a downgrade, and lifts each release's stops with the other", async () => {
  await found(old, "standard");
  await command("h1", "stop web1 --yes");
  await stop("h1");
  start("h1", thisCheckout);
  await command("h1", "stop web2 --yes");
  await expectRunning(["web3"]);
  await command("h2", "start web2");
  await command("h3", "stop web3 --yes");
  await command("h1", "start web3");
  await expectRunning(["web2", "web3"]);

  // The older voters store the maintenance slot as a stop, but cannot take part in a shutdown.
  expect(() => berth("h1", "fleet", "shutdown")).toThrow(/ended with 6/);
  expect(berth("h1", "maintain", "--allow-restart", "echo", "updated")).toBe("updated\n");

  for (const host of ["h2", "h3"]) {
    await stop(host);
    start(host, thisCheckout);
    await expectRunning(["web2", "web3"]);
  }
  await command("h2", "stop web3 --yes --for 1d");
  for (const host of hosts) await expect.poll(() => stoppedOn(host), waitOptions).toEqual(["web1", "web3"]);

  for (const host of hosts) {
    await stop(host);
    start(host, old);
    await expectRunning(["web2"]);
  }
  await command("h3", "start web3");
  await expectRunning(["web2", "web3"]);
  for (const host of hosts) expect(stoppedOn(host)).toEqual(["web1"]);
}, 900_000);
