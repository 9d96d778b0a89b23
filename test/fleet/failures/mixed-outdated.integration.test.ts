/** A host has missed the previous release, and returns to a fleet that runs this one. */
import { spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { executionIntervals, executionOverlaps, monotonicMs, readExecutions } from "@berth/drivers/embedded/index";
import { describe, expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { latestCheckout, outdatedCheckout } from "../../support/released-checkout.ts";
import { testDirectory } from "../../support/test-directory.ts";

const guests = ["web1", "web2", "web3"];

/** Runs the package's check on a host whose active release is the previous one. */
function preinst(runDir: string) {
  const root = testDirectory();
  const bin = join(root, "usr/lib/berth/0.5.0-00000000/packages/cli/bin");
  for (const directory of [bin, join(root, "run")]) mkdirSync(directory, { recursive: true });
  symlinkSync("0.5.0-00000000", join(root, "usr/lib/berth/current"));
  symlinkSync(join(latestCheckout, "packages/cli/bin/berth.js"), join(bin, "berth.js"));
  symlinkSync(process.execPath, join(bin, "node"));
  symlinkSync(runDir, join(root, "run/berth"));
  const env = { ...process.env, DPKG_ROOT: root };
  const { status, stderr } = spawnSync(join(thisCheckout, "deploy/debian/preinst"), ["upgrade"], { env });
  return `${status} ${stderr}`;
}

describe.each(["lease", "gossip"])("with guests in %s mode", (mode) => {
  const { found, start, stop, berth, guestHosts, allRun, stateDir } = embeddedHosts(guests);
  const upgrade = async (host: string, checkout: string) => {
    await stop(host);
    start(host, checkout);
  };
  const intervalsOn = (host: string) =>
    executionIntervals(host, readExecutions(join(stateDir(host), "embedded.json")).entries);
  const executing = (host: string) => intervalsOn(host).flatMap(({ guest, toMs }) => (toMs === undefined ? guest : []));

  it("a host of release 0.4.0 is refused and reported, and no guest runs twice", async () => {
    await found(
      outdatedCheckout,
      "lan",
      mode === "gossip" ? { guest_defaults: { mode: "gossip", on_isolated: "run" } } : {},
    );
    if (guestHosts("h1").get("web1") !== "h3")
      await expect.poll(() => berth("h1", "move", "web1", "--to", "h3", "--boot"), waitOptions).toBeDefined();
    await expect.poll(() => executing("h3"), waitOptions).toContain("web1");

    await upgrade("h1", latestCheckout);
    await expect
      .poll(() => preinst(join(stateDir("h1"), "run")), waitOptions)
      .toMatch(/^1 .*a release before 0\.5\.0 on h2, h3/);

    for (const host of ["h1", "h2"]) await upgrade(host, thisCheckout);
    await expect.poll(() => berth("h1", "status"), waitOptions).toContain("h3 gets no votes, leases or commands");
    // While h2 restarts, h1 keeps its lease over UDP, and refuses for that reason instead.
    const answers: string[] = [];
    const confirmDead = () => {
      try {
        answers.push(berth("h1", "confirm-dead", "h3", "--i-have-fenced", "h3", "--operator", "ops"));
      } catch (error) {
        answers.push(String(error));
      }
      return answers.at(-1);
    };
    await expect.poll(confirmDead, waitOptions).toContain("not dead");
    expect(answers.filter((answer) => !answer.includes("REFUSED"))).toEqual([]);
    if (mode === "lease") {
      await expect.poll(() => [...executing("h1"), ...executing("h2")].sort(), waitOptions).toEqual(guests);
    } else {
      const upSeconds = () => JSON.parse(berth("h2", "status", "-o", "json")).items[0].up_seconds;
      await expect.poll(upSeconds, waitOptions).toBeGreaterThan(30);
      expect(executing("h3")).toContain("web1");
    }

    await upgrade("h3", latestCheckout);
    await allRun();
    await expect.poll(() => preinst(join(stateDir("h3"), "run")), waitOptions).toBe("0 ");
    expect(berth("h1", "status")).not.toContain("outdated release");
    expect(executionOverlaps(hosts.flatMap(intervalsOn), monotonicMs())).toEqual([]);
  }, 600_000);
});
