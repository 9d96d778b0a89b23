import { afterAll, beforeAll } from "vitest";
import { systemdHostProblem } from "../support/systemd-host.ts";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { openShop } from "./shop.ts";

const problem = systemdHostProblem();
const room = new MachineRoom();

beforeAll(async () => {
  if (problem === undefined) await openShop(room);
}, 600_000);
afterAll(() => room.close());

replayPage("docs/tutorial.md", room, problem);
