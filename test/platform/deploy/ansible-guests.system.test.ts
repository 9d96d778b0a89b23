/** Runs the playbook for guests with the manual's list, on a host with systemd and the package. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it, vi } from "vitest";
import { createImage } from "../../storage/pools/manual.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

const machines = new MachineRoom();
afterAll(() => machines.close());

const manual = readFileSync(new URL("../../../docs/guests.md", import.meta.url), "utf8");
const list = /```yaml\n(berth_guests:.*?)```/s.exec(manual)?.[1] ?? "";

it("creates the manual's guest, changes nothing in a second run, and then only what differs", async () => {
  await machines.open(["h1"]);
  const host = machines.host("h1");
  machines.mountAsNas("h1");
  host.must(`set -e; rm -f /dev/kvm; dpkg -i /share/*.deb; cd /srv/guests; ${createImage}
    install -D key.pub /root/.ssh/id_ed25519.pub; mkdir main; berth fleet init --profile standard`);
  await vi.waitFor(() => host.must("berth pool add main dir:/srv/guests/main"), { timeout: 90_000, interval: 500 });
  const play = (text: string) => {
    writeFileSync(join(host.share, "guests.yml"), text.replace("2G", "128M"));
    const playbook = "/usr/lib/berth/current/deploy/ansible/guests.yml";
    const line = `LC_ALL=C.UTF-8 HOME=/root ansible-playbook -i h1, -c local ${playbook} -e @/share/guests.yml </dev/null 2>&1 | cat`;
    const { output } = host.run(line, 600_000);
    expect(output).toContain("failed=0");
    return /changed=(\d+)/.exec(output)?.[1];
  };
  expect([play(list), play(list), play(list.replace("cpus: 2", "cpus: 1"))]).toEqual(["3", "0", "1"]);
  expect(host.must("berth get guests --label finance")).toMatch(/^crm .* running .* finance +Ask the sales team$/m);
  expect(host.must("virsh domblklist crm")).toMatch(/^ vdb +\/srv\/guests\/main\//m);
}, 1_200_000);
