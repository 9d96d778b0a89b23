import { afterAll, beforeAll, expect } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { bootstrapShop } from "./shop.ts";

const machines = new MachineRoom();

beforeAll(async () => {
  await bootstrapShop(machines);
  const disk = "/var/lib/libvirt/images/cache1.img";
  machines.host("h1").must(`set -e; cd /root; truncate -s 8M ${disk}
    sed 's|/srv/guests/web1.img|${disk}|; s|web1|cache1|; s|<uuid>.*</uuid>||' /share/web1.xml > cache1.xml
    virsh define cache1.xml; virsh start cache1
    berth import --all --host any > site.cf; berth policy push site.cf --wait`);
}, 600_000);
afterAll(() => machines.close());

const meanwhile = {
  "no guest has booted": () => {
    for (const [guest, moves] of Object.entries({ cache1: 2, db1: 2, web1: 4 })) {
      const log = machines.host("h1").must(`cat /var/log/libvirt/qemu/${guest}.log`);
      expect(log.match(/-incoming/g)).toHaveLength(moves / 2);
      expect(log.match(/starting up libvirt/g)).toHaveLength(1 + moves / 2);
      expect(log.match(/reason=migrated/g)).toHaveLength(moves / 2);
    }
  },
};

replayPage("docs/maintenance.md", { run: (host, command) => machines.run(host, command), meanwhile });
