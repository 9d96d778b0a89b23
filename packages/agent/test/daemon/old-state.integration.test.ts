/** A voter whose store was rolled back has lost votes, and must not vote with that store. */
import { cpSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { fleetPolicy } from "../policy/fleet-policy.ts";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest } from "./daemon-guests.ts";

test("refuses a rolled-back store in the same boot, after a reboot, and after a restore of the whole machine", async () => {
  await using fleet = await DaemonFleet.start({ guests: [builtGuest("web0")], witnesses: ["h3"] });
  const { config, agentConfig } = fleet.host("h3");
  const store = join(config.stateDir, "store");
  const backup = `${store}.backup`;
  const haveExchangedStatus = () =>
    fleet.snapshot("h1").troubles?.has("h3") && fleet.snapshot("h3").troubles?.has("h1");
  const restoreBackup = () => {
    rmSync(store, { recursive: true });
    cpSync(backup, store, { recursive: true });
  };
  const reboot = () => {
    for (const name of readdirSync(agentConfig.runDir))
      if (name.startsWith("commit-")) rmSync(join(agentConfig.runDir, name));
  };
  const refused = (text: string) => ({ code: "STORE_SET_BACK", message: expect.stringContaining(text) });
  await fleet.stopAgent("h3");
  cpSync(store, backup, { recursive: true });
  // A store that was only copied while its agent was stopped is accepted.
  restoreBackup();
  await fleet.startAgent("h3");
  // From here on, the backup looks like one that was made while the agent was running.
  cpSync(join(store, "born"), join(backup, "born"));
  const guests = ["web0"];
  while (guests.length < 8) {
    guests.push(`web${guests.length}`);
    fleet.writePolicy(fleetPolicy(guests.map((name) => builtGuest(name))));
    await Promise.all(["h1", "h2"].map((host) => fleet.agent(host).reload()));
    await fleet.settled(guests);
  }
  // A host publishes its store's commit index as soon as it is up.
  await fleet.stopAgent("h3");
  await fleet.startAgent("h3");
  await fleet.until(haveExchangedStatus, true);
  await fleet.stopAgent("h3");

  restoreBackup();
  await expect(fleet.startAgent("h3")).rejects.toMatchObject(refused("and was at"));
  restoreBackup();
  reboot();
  await expect(fleet.startAgent("h3")).rejects.toMatchObject(refused("is a copy"));
  // Simulate a machine snapshot, which restores the very same files.
  rmSync(join(store, "born"));
  await expect(fleet.startAgent("h3").then(({ ended }) => ended)).rejects.toMatchObject(refused("has seen it at"));
  await fleet.stopAgent("h3");
  await expect(fleet.startAgent("h3")).rejects.toMatchObject(refused("has seen it at"));

  renameSync(store, `${store}.old`);
  await fleet.startAgent("h3");
  await fleet.until(() => fleet.snapshot("h3").claims.voter?.active, true, 60_000);
  await fleet.settled(guests);
});
