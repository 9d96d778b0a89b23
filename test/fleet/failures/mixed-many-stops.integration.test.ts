import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { stopTableCheckout as old } from "../../support/released-checkout.ts";

const guests = Array.from({ length: 250 }, (_, index) => `web${100 + index}`);
const { found, start, stop, berth, guestHosts, stateDir, configFile } = embeddedHosts(guests);

function operate(host: string, kind: "stop" | "start", guest: string): Promise<number | undefined> {
  const socketPath = join(stateDir(host), "run/agent.sock");
  return new Promise((resolve, reject) => {
    request({ socketPath, path: "/v1/operate", method: "POST" }, (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end(JSON.stringify({ kind, guest, operator: "ann@example.org" }));
  });
}

/** Runs the check of `set-up.sh back` against the agent of h1, which systemd does not manage. */
function downgradeWarning(): string {
  const script = `is_live_host() { :; }; print_line() { echo "$1"; }; . deploy/lib/releases.sh; warn_of_downgrade 0.2.0+e1c7737`;
  const env = { ...process.env, berth: thisCheckout, root: stateDir("h1"), BERTH_CONFIG: configFile("h1") };
  return spawnSync("sh", ["-c", script], { cwd: thisCheckout, env, encoding: "utf8" }).stderr;
}

const stoppedOn = (host: string) =>
  JSON.parse(berth(host, "get", "guests", "-o", "json")).items.filter((guest: { stopped?: object }) => guest.stopped)
    .length;
const starts = () =>
  hosts.flatMap((host) => readFileSync(join(stateDir(host), "events.jsonl"), "utf8").match(/"GUEST_STARTED"/g) ?? [])
    .length;

it("a downgrade with more stops than the older release accepts warns, and starts no stopped guest", async () => {
  await found(thisCheckout, "standard");
  expect(downgradeWarning()).toBe("");
  for (const guest of guests) await expect.poll(() => operate("h1", "stop", guest), waitOptions).toBe(202);
  for (const host of hosts)
    await expect.poll(() => [stoppedOn(host), guestHosts(host).size], waitOptions).toEqual([250, 0]);
  expect(downgradeWarning()).toContain("250 guests are stopped");
  const before = starts();

  for (const host of hosts) {
    await stop(host);
    start(host, old);
    await expect.poll(() => stoppedOn(host), waitOptions).toBe(250);
  }
  // The oldest stop is one of those that did not fit into a message.
  await expect.poll(() => operate("h2", "start", "web100"), waitOptions).toBe(202);
  for (const host of hosts) await expect.poll(() => [...guestHosts(host).keys()], waitOptions).toEqual(["web100"]);
  expect(starts()).toBe(before + 1);
}, 900_000);
