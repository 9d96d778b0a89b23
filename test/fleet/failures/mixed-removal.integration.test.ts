/** A host is removed while the fleet runs two releases. Only h1 has the fleet key. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { executionIntervals, executionOverlaps, monotonicMs, readExecutions } from "@berth/drivers/embedded/index";
import { describe, expect, it } from "vitest";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { latestCheckout } from "../../support/released-checkout.ts";

const guests = ["web1", "web2", "web3"];

describe.each([
  { upgraded: "h1", isAway: false },
  { upgraded: "h1", isAway: true },
  { upgraded: "h3", isAway: true },
])("with only $upgraded upgraded (h3 is away: $isAway)", ({ upgraded, isAway }) => {
  const { found, start, stop, berth, guestHosts, allRun, releases, stateDir } = embeddedHosts(guests);
  const read = (host: string, file: string) => {
    const path = join(stateDir(host), file);
    return existsSync(path) ? readFileSync(path, "utf8") : "[]";
  };

  it("h3 learns of its removal, and its guests then run on the other hosts only", async () => {
    await found(latestCheckout, "lan");
    await stop(upgraded);
    start(upgraded, thisCheckout);
    await allRun();
    if (guestHosts("h1").get("web1") !== "h3")
      await expect.poll(() => berth("h1", "move", "web1", "--to", "h3", "--boot"), waitOptions).toBeDefined();
    await expect.poll(() => guestHosts("h1").get("web1"), waitOptions).toBe("h3");

    if (isAway) await stop("h3");
    berth("h1", "fleet", "remove", "h3", "--force", "--reason", "retired", "--operator", "ops");
    if (isAway) start("h3", releases.get("h3") ?? "");

    await expect.poll(() => read("h3", "events.jsonl"), waitOptions).toContain("FLEET_REMOVED");
    const elsewhere = () => [...guestHosts("h1")].flatMap(([guest, host]) => (host === "h3" ? [] : guest)).sort();
    await expect.poll(elsewhere, waitOptions).toEqual(guests);
    await expect.poll(() => JSON.parse(read("h1", "farewells.json")), waitOptions).toEqual([]);
    const intervals = hosts.flatMap((host) =>
      executionIntervals(host, readExecutions(join(stateDir(host), "embedded.json")).entries),
    );
    expect(executionOverlaps(intervals, monotonicMs())).toEqual([]);
  }, 600_000);
});
