import { expect, test, vi } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";

vi.setConfig({ testTimeout: 300_000 });

const { found, berth, guestHosts, allRun } = embeddedHosts(["db1", "web1"]);
const status = (host: string) => JSON.parse(berth(host, "status", "-o", "json")).items[0];

test("a shutdown stops every guest and refuses a drain, and its end starts the guests on the same hosts", async () => {
  await found(thisCheckout, "lan");
  const before = guestHosts("h1");
  expect(berth("h2", "fleet", "shutdown", "-o", "json")).toMatch(/"forced": ?\[\]/);
  expect(guestHosts("h2").size).toBe(0);
  expect(() => berth("h1", "drain")).toThrow(/ended with 6[\s\S]*the fleet is shut down/);
  berth("h3", "fleet", "shutdown", "--cancel");
  await allRun();
  expect(guestHosts("h1")).toEqual(before);
});

test("maintenance is refused beforehand if a guest would have to stop", () => {
  const host = guestHosts("h1").get("db1") ?? "";
  const others = hosts.filter((other) => other !== host);
  for (const other of others) berth(other, "cordon", "--anyway");
  expect(() => berth(host, "maintain", "true")).toThrow(/ended with 6[\s\S]*db1[\s\S]*--allow-stop/);
  expect(status(host).draining).toBe(false);
  expect(guestHosts(host).get("db1")).toBe(host);
  for (const other of others) berth(other, "uncordon");
});

test("maintenance moves the guests, runs its command without a shell, and leaves the host undrained", async () => {
  const host = guestHosts("h1").get("db1") ?? "";
  expect(() => berth(host, "maintain", "no-such-program")).toThrow(/ended with 4/);
  expect(berth(host, "maintain", "echo", "-y", "$HOME")).toBe("-y $HOME\n");
  expect(status(host)).toMatchObject({ draining: false, maintenance: { step: "free" } });
  await expect.poll(() => guestHosts(host).get("db1") ?? host, waitOptions).not.toBe(host);
});
