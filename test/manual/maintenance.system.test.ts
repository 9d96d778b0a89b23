import { afterAll, beforeAll, expect, vi } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { bootstrapShop } from "./shop.ts";

const machines = new MachineRoom();
const soon = (script: string) => vi.waitFor(() => machines.host("h1").must(script), { timeout: 90_000, interval: 500 });

beforeAll(() => bootstrapShop(machines), 600_000);
afterAll(() => machines.close());

const meanwhile = {
  // The machines have no network from which to fetch packages. `maintain` recognizes the reboot by a new boot id.
  "h1 has updates": () => machines.host("h1").must("ln -sf /bin/true /usr/bin/apt-get; touch /.own-boot-id"),
  "h1 reboots": async () => {
    await expect.poll(() => machines.host("h1").isOff, { timeout: 120_000 }).toBe(true);
    await machines.powerCut("h1");
    await machines.powerOn("h1");
  },
  "h1 runs its guests again, and cache1": async () => {
    for (const guest of ["db1", "web1"]) await soon(`berth move ${guest} --to h1`);
    const disk = "/var/lib/libvirt/images/cache1.img";
    machines.host("h1").must(`set -e; cd /root; truncate -s 8M ${disk}
      sed 's|/srv/guests/web1.img|${disk}|; s|web1|cache1|; s|<uuid>.*</uuid>||' /share/web1.xml > cache1.xml
      virsh define cache1.xml; virsh start cache1; berth import cache1 --host any --push`);
  },
  "no guest has booted": () => {
    for (const [guest, moves] of Object.entries({ cache1: 2, db1: 4, web1: 4 })) {
      const log = machines.host("h1").must(`cat /var/log/libvirt/qemu/${guest}.log`);
      expect(log.match(/-incoming/g)).toHaveLength(moves / 2);
      expect(log.match(/starting up libvirt/g)).toHaveLength(1 + moves / 2);
      expect(log.match(/reason=migrated/g)).toHaveLength(moves / 2);
    }
  },
};

replayPage("docs/maintenance.md", { run: (host, command) => machines.run(host, command), meanwhile });
