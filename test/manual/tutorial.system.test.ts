import { afterAll, beforeAll } from "vitest";
import { systemdHostProblem } from "../support/systemd-host.ts";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { openShop, tutorialStage } from "./shop.ts";

const problem = systemdHostProblem();
const machines = new MachineRoom();

beforeAll(async () => {
  if (problem === undefined) await openShop(machines);
}, 600_000);
afterAll(() => machines.close());

replayPage("docs/tutorial.md", tutorialStage(machines), problem);
