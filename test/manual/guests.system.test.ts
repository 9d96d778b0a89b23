/** Replays the pages about guests on one fleet. Each page continues in the state that the previous page left. */
import { afterAll, beforeAll, vi } from "vitest";
import { createImage } from "../storage/pools/manual.ts";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage, type Stage } from "../support/transcript/replay.ts";
import { formShop, openShop, pushShopPolicy } from "./shop.ts";

const machines = new MachineRoom();
const hosts = ["h1", "h2"];
const resticFiles = "echo /share/restic > /root/site; echo sesame > /root/password";
const soon = { timeout: 90_000, interval: 500 };

/** Builds what the tutorial leaves behind: the shares, the bridge, the cloud image, the pool and two guests. */
beforeAll(async () => {
  await openShop(machines);
  for (const host of hosts) {
    machines.mountAsNas(host);
    machines.host(host).must(`set -e; cd; ${createImage}; install -D key.pub .ssh/id_ed25519.pub
      mkdir -p /share/backup /srv/backup; mount --bind /share/backup /srv/backup`);
  }
  for (const guest of ["web1", "db1"]) machines.startGuest("h1", guest);
  machines.host("h1").must(`set -e; mkdir -p /run/db1/home/anna; echo 42 > /run/db1/home/anna/budget.ods
    /sbin/mkfs.ext4 -Fq -O ^has_journal -d /run/db1 /share/guests/db1.img`);
  await formShop(machines);
  await pushShopPolicy(machines);
  // The test's guests halt, and so ignore a request to shut down.
  machines.host("h1").must("berth config set --fleet shutdown_timeout 1 && berth pool add main dir:/srv/guests");
}, 600_000);
afterAll(() => machines.close());

const stage: Stage = {
  run: (host, command) => machines.run(host, command),

  meanwhile: {
    "the installer is downloaded": () => machines.host("h1").must("truncate -s 1M /srv/guests/installer.iso"),
    // The bridge has no VLAN interface here; test/platform/vm/vlans.system.test.ts checks the tagging.
    "both hosts get the bridge br20": () => {
      for (const host of hosts) machines.host(host).must("ip link add br20 up type bridge");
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
};

for (const page of ["guests", "networks", "snapshots", "monitoring", "migration", "placement", "backups"]) {
  replayPage(`docs/${page}.md`, stage);
}
