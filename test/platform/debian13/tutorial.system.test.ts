import { afterAll, beforeAll, expect, it } from "vitest";
import { openShop, tutorialStage } from "../../manual/shop.ts";
import { debian13Root } from "../../repo/setup/prerequisites.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { replayPage } from "../../support/transcript/replay.ts";

const machines = new MachineRoom(debian13Root);

beforeAll(() => openShop(machines), 600_000);
afterAll(() => machines.close());

it.each(["h1", "h2", "nas"])("%s runs Debian 13", (name) => {
  expect(machines.host(name).must("cat /etc/debian_version")).toMatch(/^13\./);
});

replayPage("docs/tutorial.md", tutorialStage(machines));
