/** The embedded hypervisor cannot migrate, so every guest of a drained host has to restart. */
import { expect, test, vi } from "vitest";
import { embeddedHosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";

vi.setConfig({ testTimeout: 300_000 });

const { found, berth, guestHosts, allRun } = embeddedHosts(["db1", "web1"]);
const status = (host: string) => JSON.parse(berth(host, "status", "-o", "json")).items[0];

test("a shutdown stops every guest and refuses a drain, and its end starts the guests on the same hosts", async () => {
  await found(thisCheckout, "lan");
  const before = guestHosts("h1");
  berth("h2", "fleet", "shutdown");
  expect(guestHosts("h2").size).toBe(0);
  expect(() => berth("h1", "drain")).toThrow(/ended with 6[\s\S]*the fleet is shut down/);
  berth("h3", "fleet", "shutdown", "--cancel");
  await allRun();
  expect(guestHosts("h1")).toEqual(before);
});

test("maintenance restarts a guest only if that is allowed, and leaves the host undrained", async () => {
  const host = guestHosts("h1").get("db1") ?? "";
  expect(() => berth(host, "maintain", "no-such-program")).toThrow(/ended with 4/);
  expect(() => berth(host, "maintain", "true")).toThrow(/ended with 6[\s\S]*would have to restart/);
  expect(status(host)).toMatchObject({ draining: false, maintenance: { step: "free" } });
  expect(berth(host, "maintain", "--allow-restart", "echo", "$HOME")).toBe("$HOME\n");
  expect(status(host)).toMatchObject({ draining: false, maintenance: { step: "free" } });
  await expect.poll(() => guestHosts(host).get("db1") ?? host, waitOptions).not.toBe(host);
});
