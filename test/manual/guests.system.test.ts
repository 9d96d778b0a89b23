import { afterAll, beforeAll } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { bootstrapShop } from "./shop.ts";

const machines = new MachineRoom();

beforeAll(() => bootstrapShop(machines), 600_000);
afterAll(() => machines.close());

replayPage("docs/guests.md", {
  run: (host, command) => machines.run(host, command),

  meanwhile: {
    "both hosts get the bridge br0": () => {
      for (const host of ["h1", "h2"]) machines.host(host).must("ip link add br0 up type bridge");
    },
    "the installer is downloaded": () => machines.host("h1").must("truncate -s 1M /srv/guests/installer.iso"),
  },
});

replayPage("docs/backups.md", {
  run: (host, command) => machines.run(host, command),

  meanwhile: {
    "every machine mounts the backup storage": () => {
      const script = "mkdir -p /srv/guests/.backup /srv/backup; mount --bind /srv/guests/.backup /srv/backup";
      for (const host of ["h1", "h2"]) machines.host(host).must(script);
    },
  },
});
