import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { creationTag } from "@berth/host-policy/creation-tag";
import { expect, it } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";

it("a running guest waits for its late agent, while a guest that the fleet has created starts", async () => {
  await using fleet = await Fleet.start({ profile: "lan", guests: [], later: ["db", "web"], berth: false });
  const [h1, h2, h3] = [fleet.host("h1"), fleet.host("h2"), fleet.host("h3")];
  // The tag was copied to the promise of db, for which it is not valid.
  const meta = [creationTag("web", openFleetHome(h1.stateDir).members)];
  fleet.setPolicy([
    { name: "db", disk: "unlocked", meta },
    { name: "web", meta },
  ]);
  await h1.createByHand(fleet.xmlOf("db"));
  for (const daemon of ["dead-man", "agent"] as const) await Promise.all([h2.start(daemon), h3.start(daemon)]);
  await fleet.ownerOf("web");
  expect((await agentOf(h2).status()).items[0]?.findings).toContainEqual(
    expect.objectContaining({
      headline: "db is not started, because h1 may be running it",
      command: "berth confirm-dead h1 --i-have-fenced h1",
    }),
  );
  for (const daemon of ["dead-man", "agent"] as const) await h1.start(daemon);
  expect((await fleet.knownOwnerOf("db")).name).toBe("h1");
  expect(fleet.diskOf("db")).toMatchObject({ boots: [{ host: "h1" }], faults: [] });
});
