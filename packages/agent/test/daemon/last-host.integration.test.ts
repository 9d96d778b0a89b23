import { deadManPaths } from "@berth/dead-man/file-link";
import { readTmpfsFile } from "@berth/dead-man/tmpfs-file";
import { describe, expect, test } from "vitest";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest } from "./daemon-guests.ts";

describe("a host that leaves its fleet with its guests running", () => {
  test("may do so as the last host: its guest is never paused, and the dead-man's guest list is emptied", async () => {
    await using fleet = await DaemonFleet.start({ hosts: 1, guests: [builtGuest("web1")] });
    await fleet.settled(["web1"]);
    await fleet.until(() => fleet.snapshot("h1").acts.length, 0);
    const seen = await fleet.watch("h1", "web1");
    const agent = fleet.agent("h1");
    await agent.leave("anna");
    await agent.ended;
    expect(agent.leaves).toBe(true);
    const feed = readTmpfsFile(deadManPaths(fleet.host("h1").agentConfig.runDir).feed);
    expect(feed).toMatchObject({ guests: [] });
    expect([await fleet.runningOn("web1"), seen()]).toEqual([["h1"], []]);
  });

  test("is refused while another host could start its guests", async () => {
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1")] });
    await fleet.settled(["web1"]);
    await expect(fleet.agent("h1").leave("anna")).rejects.toThrow(/h2, h3 are also members of the fleet/);
    expect(fleet.agent("h1").leaves).toBe(false);
  });
});
