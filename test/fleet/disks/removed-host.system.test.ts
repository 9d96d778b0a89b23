/** A host that has been removed from the fleet is not asked about its guests, but may still run the pinned ones. */
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, soon } from "./site.ts";

const { fleet, on, sh, run } = diskSite(4, [], "mkdir shared", {}, { profile: "lan" });
const create = (guest: string, host: string) =>
  `new ${guest} --pxe --bridge br0 --memory 64M --cpus 1 --disk 4M --host ${host} --pool shared --push`;

test("a guest that is pinned to a removed host, and its disks, are deleted only after confirm-dead", async () => {
  await fleet().calm([]);
  await on("h4").sh("ip link add br0 up type bridge");
  await run(`pool add shared dir:${nasPath}/shared`);
  for (const guest of ["db", "web", "old"]) {
    await run(create(guest, "h4"));
    await on("h4").runs(guest);
  }
  await run("delete old --yes");
  const pins = async () =>
    (await fleet().host("h1").snapshot()).claims.guests.flatMap(({ pinnedTo }) => pinnedTo ?? []);
  await expect.poll(pins, soon).toEqual(["h4", "h4"]);
  await fleet().partition(["h4"], ["h1", "h2", "h3"]);
  await run("fleet remove h4 --force --reason unreachable --operator ann --yes");

  const deleted = berth(fleet().host("h1"), "delete db --disks --yes");
  await expect.poll(() => run("get jobs"), soon).toContain("h4 may still run db");
  const deletedWithoutDisks = berth(fleet().host("h1"), "delete web --yes");
  await expect.poll(() => run("get jobs"), soon).toContain("h4 may still run web");
  expect(await sh("ls shared")).toContain("berth-db-");
  expect(await on("h4").sh("virsh domstate db")).toBe("running");

  await fleet().host("h4").powerCut();
  await run("confirm-dead h4 --i-have-fenced h4 --operator ann");
  expect(await deleted).toMatchObject({ code: 0 });
  expect(await deletedWithoutDisks).toMatchObject({ code: 0 });
  expect(await sh("ls shared")).not.toContain("berth-db-");
  expect(await berth(fleet().host("h1"), "delete db --disks --yes")).toMatchObject({ code: 0 });
});

test("the name of a guest whose home has been removed is free, and its disk stays", async () => {
  await sh("ip link add br0 up type bridge");
  const kept = await sh("ls shared/berth-old-*");
  expect(await run(create("old", "h1"))).toContain(`An earlier guest named old keeps ${nasPath}/${kept}`);
  await on("h1").runs("old");
  expect(await sh("virsh domblklist old")).not.toContain(kept);
  await sh(`test -e ${kept}`);
});
