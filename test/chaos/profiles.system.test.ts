// @module-tag exclusive
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { profiles } from "@berth/claims";
import { expect, it } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import { profileNames } from "./profiles.ts";
import { WatchdogResets } from "./watchdog-resets.ts";

const within = { timeout: 60_000 };

async function reportOf(fleet: Fleet) {
  const { claims, watchdogs } = await fleet.host("h1").snapshot();
  return { profile: claims.config.profile, watchdog: watchdogs?.get("h1")?.state };
}

it.each(profileNames)("runs the profile %s, with a watchdog device if it allows time for one", async (name) => {
  await using fleet = await Fleet.start({ hosts: 1, guests: [], profile: name });
  const profile = profiles[name];
  await expect
    .poll(() => reportOf(fleet), within)
    .toEqual({ profile, watchdog: profile.watchdogMs > 0 ? "fed" : "absent" });
});

it("reboots a host with a guest whose agent and dead-man hang", async () => {
  const guests = [{ name: "web", meta: ["on_isolated=pause"] }];
  await using fleet = await Fleet.start({ hosts: 1, guests, later: ["ctl-h1"], profile: "lan-guarded" });
  const resets = new WatchdogResets(fleet);
  await fleet.settled(["web"], { withinMs: 60_000 });
  for (const daemon of ["dead-man", "agent"] as const) fleet.host("h1").daemon(daemon).signal("SIGSTOP");
  await expect.poll(() => resets.take(), within).toMatchObject([{ host: "h1" }]);
  await expect.poll(() => reportOf(fleet), within).toMatchObject({ watchdog: "fed" });
});

it("refuses an unknown profile", () => {
  const main = fileURLToPath(new URL("main.ts", import.meta.url));
  const options = ["--profile", "slow", "--episodes", "0"];
  expect(spawnSync(process.execPath, [main, ...options], { encoding: "utf8" })).toMatchObject({
    status: 64,
    stderr: 'There is no profile "slow". Choose one of: fast, lan, lan-guarded, lan-watchdog, standard, wan.\n',
  });
});
