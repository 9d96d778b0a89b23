import { expect, test } from "vitest";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { soon } from "../disks/site.ts";
import { awaitState } from "./guest-states.ts";
import { sitePair } from "./site-pair.ts";
import { fleetViews, preparation, stepsFor, unusedVolume } from "./steps.ts";

const { run, both, current } = sitePair("qcow2");

test("commands without a quorum work as in the latest release", async () => {
  await run("db", "running", [
    "fleet voters --set h2",
    ...preparation,
    ...unusedVolume,
    "clone db idle --down",
    "uncordon h2",
  ]);
  await run("far", "running", [{ command: "clone db far --host h2", leaves: "on h2" }]);
  await both(async ({ fleet }) => {
    const voters = async () => (await fleet().host("h1").snapshot()).claims.config.voters.map(({ host }) => host);
    await expect.poll(voters, soon).toEqual(["h2"]);
  });
  await run("db", "running", ["maintain --dry-run -- true"]);
  await both(async ({ fleet }) => {
    await fleet().host("h2").powerCut();
    await awaitState(fleet(), "db", "no quorum", "the power cut");
    await expect.poll(async () => (await agentOf(fleet().host("h1")).list("hosts")).unreachable, soon).toHaveLength(1);
  });
  await run("db", "no quorum", [...fleetViews, ...stepsFor("no quorum")]);
});

test("a creation and a deletion that were accepted without a quorum are complete once it is back", async () => {
  await current.run("undrain h1");
  await current.runs("late");
  await expect.poll(() => current.sh("virsh list --all --name | sort | xargs"), soon).toBe("db late");
  await expect.poll(() => current.run("get jobs"), soon).not.toMatch(/running|waiting|failed/);
  expect(await current.contentsOf("db.qcow2")).toBe("02 01 00");
  expect(await current.contentsOf("idle.qcow2")).toBe("02 01 00");
});
