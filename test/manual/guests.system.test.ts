import { afterAll, beforeAll, vi } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { bootstrapShop } from "./shop.ts";

const machines = new MachineRoom();
const resticFiles = "echo /share/restic > /root/site; echo sesame > /root/password";
const soon = { timeout: 90_000, interval: 500 };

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
    "h1 gets the address and the password": () => machines.host("h1").must(resticFiles),
    "the machine spare forms a fleet of its own": async () => {
      await machines.replace("spare");
      const spare = machines.host("spare");
      spare.must(`set -e; ${resticFiles}; dpkg -i /share/*.deb; USER=root berth fleet init --fleet spare`);
      await vi.waitFor(() => spare.must("berth get hosts | grep -E '^spare .* up +held'"), soon);
    },
    "a night passes at the first site": () =>
      machines
        .host("h1")
        .must("cd; USER=root berth backup create db1 && restic --repository-file site -p password backup /srv/backup"),
  },
});
