/** A host that has been removed from the fleet is not asked about its guests, but may still run the pinned ones. */
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, soon } from "./site.ts";

const config = ["guest_defaults: { on_isolated: run_if_pinned }"];
const { fleet, on, sh, run } = diskSite(4, [], "mkdir shared", {}, { profile: "lan", config });

test("a guest that is pinned to a removed host, and its disks, are deleted only after confirm-dead", async () => {
  await fleet().calm([]);
  await on("h4").sh("ip link add br0 up type bridge");
  await run(`pool add shared dir:${nasPath}/shared`);
  for (const guest of ["db", "web"]) {
    await run(`new ${guest} --pxe --bridge br0 --memory 64M --cpus 1 --disk 4M --host h4 --pool shared --push`);
    await on("h4").runs(guest);
  }
  const pins = async () => (await fleet().host("h1").snapshot()).claims.guests.map(({ pinnedTo }) => pinnedTo);
  await expect.poll(pins, soon).toEqual(["h4", "h4"]);
  await fleet().partition(["h4"], ["h1", "h2", "h3"]);
  await run("fleet remove h4 --force --reason unreachable --operator ann --yes");

  const deleted = berth(fleet().host("h1"), "delete db --disks --yes");
  await expect.poll(() => run("get jobs"), soon).toContain("h4 may still run db");
  const deletedWithoutDisks = berth(fleet().host("h1"), "delete web --yes");
  await expect.poll(() => run("get jobs"), soon).toContain("h4 may still run web");
  expect(await sh("ls shared")).toContain("db");
  expect(await on("h4").sh("virsh domstate db")).toBe("running");

  await fleet().host("h4").powerCut();
  await run("confirm-dead h4 --i-have-fenced h4 --operator ann");
  expect(await deleted).toMatchObject({ code: 0 });
  expect(await deletedWithoutDisks).toMatchObject({ code: 0 });
  expect(await sh("ls shared")).not.toContain("db");
  expect(await berth(fleet().host("h1"), "delete db --disks --yes")).toMatchObject({ code: 0 });
});
