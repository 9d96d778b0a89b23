/** @module-tag exclusive */
import { execFileSync } from "node:child_process";
import { cpSync } from "node:fs";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { writeOva, writeRandomDisk } from "../../support/ova-files.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { replayPage } from "../../support/transcript/replay.ts";
import { formShop, openShop, pushShopPolicy } from "../shop.ts";
import { conversionTraces, guestTraces } from "./leftovers.ts";
import { ovaFiles } from "./ova.ts";

const machines = new MachineRoom();
const on = (host: string, script: string) => machines.host(host).must(script);
/** virt-v2v and the guest both run on an emulated CPU. */
const emulatedMs = 1_800_000;
const soon = <Result>(check: () => Result, timeout = 300_000) => vi.waitFor(check, { timeout, interval: 1_000 });
const macs = ["00:50:56:8a:10:01", "00:50:56:8a:10:02"];

function nextEntry(host: string) {
  return soon(() => {
    const output = on(host, "tty=$(virsh ttyconsole erp); stty -F $tty raw -echo; timeout 4 cat $tty || true");
    const [, number, device, boot] = [...output.matchAll(/ledger (\d+) on (\S+) in boot (\S+)\./g)].at(-1) ?? [];
    if (number === undefined) throw new Error(`The guest on ${host} has printed no entry: ${output}`);
    return { number: Number(number), device, boot };
  });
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
  const { share } = machines.host("h1");
  cpSync(ovaFiles(), share, { recursive: true });
  execFileSync("tar", ["-xf", "erp.ova", "erp-disk1.vmdk"], { cwd: share });
  writeRandomDisk(share, "erp-disk2", 2 ** 24);
  writeOva(share, "two-disks", { disks: ["erp-disk1.vmdk", "erp-disk2.vmdk"], macs, cpus: 2, memoryMib: 384 });
  // The manual names no package that has these programs.
  on("h1", "rm -f /usr/bin/nbdcopy /usr/bin/nbdinfo");
  on("h1", "tar -xf /share/kernel.tar -C / && cp /share/two-disks.ova /root/erp.ova");
  on("h1", "berth pool add main dir:/srv/guests");
}, 600_000);
afterAll(() => machines.close());

replayPage("docs/other-tools.md", {
  run: (host, command) => machines.run(host, command, emulatedMs),
  sectionMs: 2 * emulatedMs,
  meanwhile: {
    "the guest has not run, and only h1 takes guests": () => {
      for (const host of ["h1", "h2"]) expect(on(host, "virsh list --name")).not.toContain("erp");
      expect(on("h1", "ls /var/log/libvirt/qemu") + on("h2", "ls /var/log/libvirt/qemu")).not.toContain("erp");
      on("h1", "USER=root berth cordon h2 --anyway");
    },
    "h2 takes guests again": async () => {
      await soon(() => on("h1", "virsh domstate erp | grep running"));
      on("h1", "USER=root berth uncordon h2");
    },
  },
});

it("the guest boots on virtio, with its hardware and its second disk", { timeout: emulatedMs }, async () => {
  expect(conversionTraces(machines.host("h1"))).toBe("");
  expect(await nextEntry("h1")).toMatchObject({ device: "/dev/vda1" });
  expect(on("h1", "virsh domiflist erp").match(/(?<=bridge +br0 +virtio +)\S+/g)).toEqual(macs);
  expect(on("h1", "virsh dominfo erp")).toMatch(/CPU\(s\): +2\n.*Used memory: +393216 KiB/s);
  const second = /vdb +(\/srv\/guests\/berth-erp-\S+)/.exec(on("h1", "virsh domblklist erp"))?.[1];
  expect(on("h1", `qemu-img compare -U ${second} /share/erp-disk2.raw`)).toContain("Images are identical.");
});

it("a second import cannot take the guest's name", () => {
  const { output } = machines.run("h1", "berth import --ova erp.ova --pool main --bridge br0");
  expect(output).toContain("the fleet already has a guest named erp");
});

it("a power cut fails the guest over, and undoes an import that is copying", { timeout: 2 * emulatedMs }, async () => {
  on("h1", "mkdir /srv/guests/slow && berth pool add slow dir:/srv/guests/slow --rate 2M");
  const client = machines.host("h1").start("USER=root berth import --ova /share/erp.ova --pool slow --bridge br0 crm");
  const isCopying = () => on("h2", "find /srv/guests/slow -name 'berth-crm-*.qcow2' -size +2M") !== "";
  await soon(() => expect(client.exitCode !== null || isCopying()).toBe(true), emulatedMs);
  expect(client.exitCode).toBeNull();
  expect(conversionTraces(machines.host("h1"))).not.toBe("");
  const before = await nextEntry("h1");
  await machines.powerCut("h1");
  // The console has no log, so the first entry is read only if a reader is waiting for it.
  const first = await soon(
    () => on("h2", "tty=$(virsh ttyconsole erp) && stty -F $tty raw -echo && timeout 280 grep -m 1 '^ledger' $tty"),
    600_000,
  );
  expect(first).not.toContain(before.boot);
  expect(Number(first.split(" ")[1])).toBeGreaterThan(before.number);
  await soon(() => expect(guestTraces(machines.host("h2"), "crm")).toBe(""));
  await machines.powerOn("h1");
  await soon(() => expect(conversionTraces(machines.host("h1"))).toBe(""));
});
