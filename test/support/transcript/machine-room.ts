/**
 * The machines on which the manual's examples are replayed: Debian with systemd and libvirt but without Berth, on a
 * private network. Each has this checkout's package in root's home directory. All mount the same directory at
 * `/srv/guests`, in place of a storage server's export.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildDebianPackage } from "../debian-package.ts";
import { Fabric } from "../fleet/fabric.ts";
import { type Said, SystemdHost } from "../systemd-host.ts";
import { tinyGuestXml, tinyRom, tinyRomFile } from "../tiny-guest.ts";

export class MachineRoom {
  readonly #hosts = new Map<string, SystemdHost>();
  #names: readonly string[] = [];
  #share = "";
  #fabric: Fabric | undefined;
  readonly #rootOf: (name: string) => string;

  /** @param rootOf the file system that a machine boots from, such as `debian13Root` */
  constructor(rootOf: (name: string) => string = () => "/") {
    this.#rootOf = rootOf;
  }

  /** Boots the machines, with addresses from 192.0.2.1 upward. */
  async open(names: readonly string[]): Promise<void> {
    this.#names = names;
    this.#share = mkdtempSync(join(tmpdir(), "berth-room-"));
    for (const folder of ["guests", "stick"]) mkdirSync(join(this.#share, folder));
    writeFileSync(join(this.#share, "guests/tiny.rom"), tinyRom());
    buildDebianPackage(this.#share);
    this.#fabric = await Fabric.start();
    await Promise.all(names.map((name) => this.replace(name)));
  }

  /** Adds a fresh machine, or replaces one. `/media/stick` is shared, and stands for a USB stick. */
  async replace(name: string, root = this.#rootOf(name)): Promise<void> {
    if (!this.#names.includes(name)) this.#names = [...this.#names, name];
    await this.lose(name);
    const host = await SystemdHost.boot(this.#share, root);
    this.#hosts.set(name, host);
    await this.#connect(name);
    // Disable the power-up wait, because the machine shares the uptime of the test machine.
    host.must(
      `d=/usr/local/lib/systemd/system/berth-agent.service.d; mkdir -p $d; printf '[Service]\\nEnvironment=BERTH_POWER_UP_WAIT=0\\n' > $d/uptime.conf`,
    );
    // The network has no name server. man-db would rebuild its index after each package installation.
    host.must(`set -e; hostname ${name}; echo ${name} > /etc/hostname; echo "127.0.1.1 ${name}" >> /etc/hosts
      rm -f /etc/resolv.conf /var/lib/man-db/auto-update; mkdir -p /srv/guests /media/stick
      echo '/share/guests /srv/guests none bind' > /etc/fstab; mount /srv/guests
      mount --bind /share/stick /media/stick; ln -s /share/*.deb /root/`);
  }

  /** Mounts `/srv/guests` through FUSE until the next boot, so that Berth takes it for shared storage. */
  mountAsNas(name: string): void {
    this.host(name).must(`set -e; mknod -m 666 /dev/fuse c 10 229; umount /srv/guests
      bindfs -o attr_timeout=0,entry_timeout=0 /share/guests /srv/guests`);
  }

  /** Disconnects the network before cutting the power, so that peers get no TCP reset. */
  async powerCut(name: string): Promise<void> {
    await this.#fabric?.disconnect(name);
    await this.host(name).powerCut();
  }

  async powerOn(name: string): Promise<void> {
    await this.host(name).powerOn();
    await this.#connect(name);
  }

  async #connect(name: string): Promise<void> {
    const number = this.#names.indexOf(name) + 1;
    await this.#fabric?.connect(name, this.host(name).pid, `192.0.2.${number}`, `52:54:00:00:02:${10 + number}`);
  }

  /** Destroys a machine and its disk immediately. */
  async lose(name: string): Promise<void> {
    await this.#fabric?.disconnect(name);
    await this.#hosts.get(name)?.[Symbol.asyncDispose]();
    this.#hosts.delete(name);
  }

  /** `--norc` is needed because bash reads `.bashrc` when its input is a socket. */
  run(name: string, command: string, timeoutMs?: number): Said {
    return this.host(name).run(`cd; USER=root exec bash --norc -c '${command.replaceAll("'", "'\\''")}'`, timeoutMs);
  }

  /** Defines and starts a guest with virsh, with its disk on the shared storage, as if it predated Berth. */
  startGuest(host: string, name: string): void {
    const disk = `/srv/guests/${name}.img`;
    const devices = `<disk type='file'><driver type='raw'/><source file='${disk}'/><target dev='vda'/></disk>`;
    const xml = tinyGuestXml({ name, type: "qemu", devices }).replace(tinyRomFile(), "/srv/guests/tiny.rom");
    writeFileSync(join(this.#share, `${name}.xml`), xml);
    this.host(host).must(`truncate -s 1M ${disk} && virsh define /share/${name}.xml && virsh start ${name}`);
  }

  host(name: string): SystemdHost {
    const host = this.#hosts.get(name);
    if (host === undefined) throw new Error(`there is no machine ${name} now`);
    return host;
  }

  async close(): Promise<void> {
    for (const name of this.#names) await this.lose(name);
    await this.#fabric?.close();
    if (this.#share !== "") rmSync(this.#share, { recursive: true, force: true });
  }
}
