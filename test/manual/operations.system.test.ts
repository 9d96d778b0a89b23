import { afterAll, beforeAll, expect } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { loseSite, replaceMachines, setUpBackups } from "./recovery.ts";
import { bootstrapShop } from "./shop.ts";

const machines = new MachineRoom();

beforeAll(async () => {
  await bootstrapShop(machines);
}, 600_000);
afterAll(() => machines.close());

const meanwhile = {
  "an old copy of its state is put back on nas": () =>
    machines.host("nas").must(`set -e; cd /var/lib; systemctl stop berth-agent; tar cf /root/state.tar berth
      systemctl start berth-agent; systemctl stop berth-agent; rm -r berth; tar xf /root/state.tar
      systemctl start --no-block berth-agent`),
  "the backups are set up": () => setUpBackups(machines),
  "a new machine stands for h2": () => replaceMachines(machines, ["h2"]),
  "new machines and empty storage stand for all three": () => loseSite(machines),
  "h1 and nas are lost": async () => {
    await Promise.all([machines.lose("h1"), machines.lose("nas")]);
    await expect.poll(() => machines.run("h2", "berth status").output).toMatch(/^Lease +none.* 1 of 3 voters/m);
  },
};

// Each page continues with the fleet in the state that the previous page left.
for (const page of ["writing-policy", "failures"]) {
  replayPage(`docs/${page}.md`, { run: (host, command) => machines.run(host, command), meanwhile });
}
