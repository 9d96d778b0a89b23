import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildDebianPackage } from "../../support/debian-package.ts";
import { tickingRom } from "../../support/fleet/ticking-guest.ts";
import { guestPolicy, guestXml } from "./guest-policy.ts";
import { type DebianRelease, debianImage } from "./image.ts";
import { Machine, type MachineInit } from "./machine.ts";

export interface LabInit {
  readonly guests: readonly string[];
  /** Adds files to the directory that already has `berth.deb`, and that each machine gets as /var/tmp. */
  readonly addFiles?: (directory: string) => void;
}

export class Lab {
  readonly directory = mkdtempSync(join(tmpdir(), "berth-vm-"));
  readonly guests: readonly string[];
  readonly #machines: Machine[] = [];
  // Depends on the pid, so that concurrent runs do not receive each other's frames.
  readonly #multicastPort = 20_000 + (process.pid % 20_000);

  constructor(init: LabInit) {
    this.guests = init.guests;
    this.#packPayload(init);
  }

  /** Boots a machine with its own disk. Berth's package is in /var/tmp, but is not installed. */
  async machine(name: string, more: Partial<MachineInit> = {}, release?: DebianRelease): Promise<Machine> {
    const directory = join(this.directory, name);
    const image = debianImage("kvm", release);
    mkdirSync(directory);
    execFileSync("cp", ["--sparse=always", "--reflink=auto", join(image, "root.img"), join(directory, "disk.img")]);
    const number = this.#machines.length + 1;
    const options = {
      name,
      number,
      image,
      folder: directory,
      load: join(this.directory, "load.tar"),
      wire: this.#multicastPort,
    };
    const machine = new Machine({ watchdog: false, guests: this.guests, ...options, ...more });
    this.#machines.push(machine);
    await machine.powerOn();
    const network = `[Match]\\nName=e*\\n[Network]\\nAddress=10.79.0.${number}/24\\n`;
    await machine.must(
      [
        `hostnamectl set-hostname ${name}`,
        `printf '${network}' > /etc/systemd/network/20-wire.network`,
        "networkctl reload",
        "tar -xf /dev/vdb -C /var/tmp",
      ].join(" && "),
    );
    return machine;
  }

  async close(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.powerOff()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  #packPayload({ addFiles }: LabInit): void {
    const tree = join(this.directory, "load");
    mkdirSync(tree);
    renameSync(buildDebianPackage(tree), join(tree, "berth.deb"));
    writeFileSync(join(tree, "ticking.rom"), tickingRom("qemu"));
    writeFileSync(join(tree, "promises.cf"), guestPolicy(this.guests));
    writeFileSync(join(tree, "stray.xml"), guestXml("stray", "/dev/null"));
    addFiles?.(tree);
    execFileSync("tar", ["-C", tree, "-cf", join(this.directory, "load.tar"), "."]);
    rmSync(tree, { recursive: true });
  }
}
