import { afterAll, beforeAll } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { bootstrapShop } from "./shop.ts";

const machines = new MachineRoom();

beforeAll(() => bootstrapShop(machines), 600_000);
afterAll(() => machines.close());

replayPage("docs/guests.md", {
  run: (host, command) => machines.run(host, command),
  // The guests ignore a shutdown request, so a deletion waits for `shutdown_timeout` and then for the next convergence.
  soonMs: 180_000,
  meanwhile: {
    "web2 gets another snapshot": () =>
      machines.host("h1").must("virsh snapshot-create-as web2 before-upgrade --disk-only --no-metadata"),
    "both hosts get the bridge br0": () => {
      for (const host of ["h1", "h2"]) machines.host(host).must("ip link add br0 up type bridge");
    },
    "the installer is downloaded": () => machines.host("h1").must("truncate -s 1M /srv/guests/installer.iso"),
    "the installation of app1 ends": () => machines.host("h1").must("virsh destroy app1"),
  },
});
