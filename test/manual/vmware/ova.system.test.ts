/** @module-tag exclusive */
import { cpSync } from "node:fs";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { replayPage } from "../../support/transcript/replay.ts";
import { formShop, openShop, pushShopPolicy } from "../shop.ts";
import { ovaFiles } from "./ova.ts";

const machines = new MachineRoom();
const on = (host: string, script: string) => machines.host(host).must(script);
/** virt-v2v and the guest both run on an emulated CPU. */
const emulatedMs = 1_200_000;
const entries: Awaited<ReturnType<typeof nextEntry>>[] = [];

function nextEntry(host: string) {
  return vi.waitFor(
    () => {
      const output = on(host, "tty=$(virsh ttyconsole erp); stty -F $tty raw -echo; timeout 4 cat $tty || true");
      const [, number, device, boot] = [...output.matchAll(/ledger (\d+) on (\S+) in boot (\S+)\./g)].at(-1) ?? [];
      if (number === undefined) throw new Error(`The guest on ${host} has printed no entry: ${output}`);
      return { number: Number(number), device, boot };
    },
    { timeout: 300_000, interval: 1_000 },
  );
}

beforeAll(async () => {
  await openShop(machines);
  for (const host of ["h1", "h2"]) {
    machines.mountAsNas(host);
    on(host, "ip link add br0 up type bridge");
  }
  for (const guest of ["web1", "db1"]) machines.startGuest("h1", guest);
  await formShop(machines);
  await pushShopPolicy(machines);
  cpSync(ovaFiles(), machines.host("h1").share, { recursive: true });
  on("h1", "tar -xf /share/kernel.tar -C / && cp /share/erp.ova /root && berth pool add main dir:/srv/guests");
}, 600_000);
afterAll(() => machines.close());

replayPage("docs/other-tools.md", {
  run: (host, command) => machines.run(host, command, emulatedMs),
  sectionMs: 2 * emulatedMs,
  meanwhile: {
    "the definition is adapted to a machine without KVM and vsock": () =>
      on("h1", `sed -i "s/type='kvm'/type='qemu'/; /<vsock/d" /var/lib/libvirt/images/erp.xml`),
    "the guest has booted": async () => entries.push(await nextEntry("h1")),
  },
});

it(
  "the guest runs on virtio, and neither the import nor the move has restarted it",
  async () => {
    entries.push(await nextEntry("h1"));
    const [converted, moved] = entries;
    expect(moved).toMatchObject({ device: "/dev/vda1", boot: converted?.boot });
    expect(on("h1", "virsh domblklist erp")).toContain("/srv/guests/berth-erp");
    expect(on("h1", "virsh domiflist erp")).toMatch(/bridge +br0 +virtio/);
  },
  emulatedMs,
);

it(
  "after a power cut, it continues its file on the other host",
  async () => {
    const before = await nextEntry("h1");
    await machines.powerCut("h1");
    // The console has no log, so the first entry is read only if a reader is waiting for it.
    const first = await vi.waitFor(
      () => on("h2", "tty=$(virsh ttyconsole erp) && stty -F $tty raw -echo && timeout 280 grep -m 1 '^ledger' $tty"),
      { timeout: 600_000, interval: 500 },
    );
    expect(first).not.toContain(before.boot);
    expect(Number(first.split(" ")[1])).toBeGreaterThan(before.number);
  },
  emulatedMs,
);
