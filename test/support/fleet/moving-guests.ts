import { readFileSync } from "node:fs";
import { tinyGuestType } from "../tiny-guest.ts";
import { answeringRom, cardSlot } from "./answering-rom.ts";
import { romFile } from "./ticking-guest.ts";

/** The image directory that is local to each host. */
export const localFolder = "/var/lib/libvirt/images";

/**
 * By default KVM raises no timer interrupt until the last one is acknowledged. If a busy machine saves the interrupt
 * controller while the timer's line is high, the destination misses an edge, and the guest never gets another tick.
 */
const migratableTimer = "<clock offset='utc'><timer name='pit' tickpolicy='discard'/></clock>";

/** QEMU skips zero pages, so without data in memory a migration would finish before a test could interfere. */
export function withBallast(xml: string, mib = 8): string {
  const file = romFile(`ballast-${mib}`, Buffer.alloc(mib << 20, "ballast"));
  const args = ["-device", `loader,file=${file},addr=0x100000,force-raw=on`].map((arg) => `<qemu:arg value='${arg}'/>`);
  return xml
    .replace("<domain ", "<domain xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0' ")
    .replace(">16</memory>", `>${mib + 8}</memory>${tinyGuestType() === "kvm" ? migratableTimer : ""}`)
    .replace("</domain>", `<qemu:commandline>${args.join("")}</qemu:commandline></domain>`);
}

export function withLocalDisk(xml: string): string {
  return xml.replace(/<source file='[^']*\//, `<source file='${localFolder}/`);
}

/** Returns the MAC and IP address of the answering guest with this number, from 1 to 9. */
export function cardOf(number: number): { readonly mac: string; readonly address: string } {
  return { mac: `52:54:00:77:00:0${number}`, address: `10.77.0.10${number}` };
}

/** Makes a writing guest answer UDP datagrams on the bridge `br0`. */
export function withAnswers(xml: string, number: number): string {
  const rom = /type='rom'>([^<]+)/.exec(xml)?.[1] ?? "";
  const nic = `<interface type='bridge'><mac address='${cardOf(number).mac}'/><source bridge='br0'/><model type='ne2k_pci'/><rom enabled='no'/><address type='pci' bus='0' slot='${cardSlot}'/></interface>`;
  return xml
    .replace(rom, romFile(`answering-${tinyGuestType()}`, answeringRom(readFileSync(rom))))
    .replace("</devices>", `${nic}</devices>`);
}
