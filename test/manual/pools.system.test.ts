/** Replays docs/pools.md in a directory pool. The tests in test/storage/pools have the real storage. */
import { afterAll, beforeAll } from "vitest";
import { createImage, documented } from "../storage/pools/manual.ts";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { Replay, replayPage } from "../support/transcript/replay.ts";
import { formShop, openShop, pushShopPolicy, shortenShutdowns } from "./shop.ts";

const machines = new MachineRoom();
const onH1 = (script: string) => machines.host("h1").must(`set -e; cd /root; ${script}`);

beforeAll(async () => {
  await openShop(machines);
  for (const host of ["h1", "h2"]) {
    machines.mountAsNas(host);
    machines.host(host).must(`set -e; cd /root; mkdir -p /etc/berth/conf.d; ${createImage}`);
  }
  shortenShutdowns(machines);
  for (const guest of ["web1", "db1"]) machines.startGuest("h1", guest);
  await formShop(machines);
  await pushShopPolicy(machines);
  await new Replay("docs/nfs.md", machines).play(documented("dir").add);
}, 600_000);
afterAll(() => machines.close());

const meanwhile = {
  "h1 runs mail from a local disk": () => {
    const disk = "/var/lib/libvirt/images/mail.img";
    onH1(`truncate -s 8M ${disk}
      sed 's|/srv/guests/web1.img|${disk}|; s|web1|mail|; s|<uuid>.*</uuid>||' /share/web1.xml > mail.xml
      virsh define mail.xml; virsh start mail; berth import mail --host any --push`);
  },
  // The guest has no operating system that could release the disk while it runs.
  "a disk of db is detached": () =>
    onH1("berth stop db --yes; berth attach db --disk 4M --yes; berth detach db --disk vdb --yes"),
};

replayPage("docs/pools.md", { run: (host, command) => machines.run(host, command), meanwhile });
