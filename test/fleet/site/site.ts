/** Three systemd hosts with the Debian package, and real Linux guests on shared storage. */
import { copyFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { StatusItem } from "@berth/agent/status/items/status-items";
import { afterAll, beforeEach } from "vitest";
import { sitePackages } from "../../support/host-packages.ts";
import { linuxGuestImage } from "../../support/linux-guest/guest.ts";
import { inspectDisk, lostRecords, parseConsole } from "../../support/linux-guest/records.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { until } from "../../support/until.ts";

export const hosts = ["h1", "h2", "h3"];

export interface SiteGuest {
  readonly name: string;
  readonly host: string;
  readonly stopsInSeconds?: number;
  readonly after?: string;
}

export class Site {
  readonly machines = new MachineRoom();
  readonly #witness: string | undefined;

  /** A test continues where the one before has ended, so none runs after a failure. */
  constructor({ witness }: { witness?: string } = {}) {
    this.#witness = witness;
    let hasFailed = false;
    beforeEach(({ skip, onTestFailed }) => {
      if (hasFailed) skip("an earlier step has failed");
      onTestFailed(() => {
        hasFailed = true;
        for (const host of hosts)
          console.log(
            this.run(host, "berth status; journalctl -u 'berth-*' -u 'nut-*' -u maintain -o cat -n 40").output,
          );
      });
    });
    afterAll(() => this.machines.close());
  }

  /** @param prepare runs on each host before its agent starts */
  async open(guests: readonly SiteGuest[], prepare: (host: string) => void = () => {}): Promise<void> {
    await this.machines.open(hosts);
    for (const host of hosts) {
      this.on(
        host,
        `set -e; touch /.own-boot-id; mkdir /var/log/journal; journalctl --flush
        printf '%s\\n' 'remember_owner = 0' 'dynamic_ownership = 0' >> /etc/libvirt/qemu.conf
        echo "host_uuid = \\"$(cat /proc/sys/kernel/random/uuid)\\"" >> /etc/libvirt/libvirtd.conf
        mkdir -p /share/${host}; ln -s /share/${host} /var/log/consoles
        systemctl restart libvirtd; dpkg -i /root/berth_*.deb`,
      );
      prepare(host);
    }
    const tokens = this.on("h1", "berth fleet init --fleet shop --tokens 2 2> /dev/null").trim().split("\n");
    for (const [at, host] of hosts.slice(1).entries())
      this.on(host, `BERTH_TOKEN=${tokens[at]} berth ${host === this.#witness ? "witness" : "fleet join"}`);
    await this.until("three voters", () =>
      hosts.every((host) => host === this.#witness || this.status(host)?.lease.voters_heard === 3),
    );
    for (const { name } of guests) copyFileSync(linuxGuestImage(), this.path(`guests/${name}.qcow2`));
    writeFileSync(this.path("site.cf"), policyOf(guests));
    this.on("h1", "chmod 666 /srv/guests/*; berth policy push /share/site.cf --wait");
    for (const { name } of guests) await this.writes(name);
  }

  path(name: string): string {
    return join(this.machines.host("h1").share, name);
  }

  read(name: string): string {
    return existsSync(this.path(name)) ? readFileSync(this.path(name), "utf8") : "";
  }

  on(host: string, command: string): string {
    return this.machines.host(host).must(command);
  }

  run(host: string, command: string) {
    return this.isOff(host) ? { status: null, output: `${host} is off` } : this.machines.host(host).run(command);
  }

  /** udev, which NUT depends on, must not manage this machine's devices. */
  install(host: string, group: string): void {
    this.on(
      host,
      `systemctl mask systemd-udevd.service systemd-udev-trigger.service systemd-udev-settle.service &&
      DEBIAN_FRONTEND=noninteractive dpkg -i ${sitePackages}/${group}/*.deb`,
    );
  }

  isOff(host: string): boolean {
    return this.machines.host(host).isOff;
  }

  async powerOn(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.machines.powerCut(name);
    await Promise.all(names.map((name) => this.machines.powerOn(name)));
  }

  status(host: string): StatusItem | undefined {
    const { status, output } = this.run(host, "berth status -o json");
    return status === 0 ? JSON.parse(output).items[0] : undefined;
  }

  finding(host: string, code: string) {
    return this.status(host)?.findings?.find((finding) => finding.code === code);
  }

  events(host: string): { code: string; guest?: string; at: string }[] {
    return JSON.parse(this.on(host, "berth events -o json")).items;
  }

  until<T>(what: string, probe: () => T | undefined | false): Promise<T> {
    return until(what, probe, 240_000, 1_000);
  }

  #synced(guest: string, host: string) {
    return parseConsole(this.read(`${host}/${guest}`)).synced;
  }

  /** Waits until the guest writes, and returns where and in which of its boots. */
  async writes(guest: string): Promise<{ host: string; boot: string | undefined }> {
    const before = hosts.map((host) => this.#synced(guest, host).length);
    const host = await this.until(`${guest} writes`, () =>
      hosts.find((each, at) => this.#synced(guest, each).length > (before[at] ?? 0) + 4),
    );
    return { host, boot: this.#synced(guest, host).at(-1)?.boot };
  }

  boots(guest: string): string[] {
    return [...new Set(hosts.flatMap((host) => this.#synced(guest, host).map(({ boot }) => boot)))];
  }

  /** For a guest that is off: the boots that did not unmount their file system, and any damage to it. */
  damage(guest: string): unknown[] {
    const consoles = hosts.map((host) => this.read(`${host}/${guest}`)).join("\n");
    const { faults, records } = inspectDisk(this.path(`guests/${guest}.qcow2`));
    const unclean = this.boots(guest).filter((boot) => !consoles.includes(`[unmounted ${boot}]`));
    return [...unclean, ...faults, ...lostRecords(parseConsole(consoles).synced, records)];
  }
}

function policyOf(guests: readonly SiteGuest[]): string {
  const promises = guests.map(
    ({ name, host, stopsInSeconds = 0, after }) => `
    "${name}" handle => "${name}", ${after === undefined ? "" : `depends_on => { "${after}" },`}
      environment_type => "kvm", environment_state => "running", environment_host => "any",
      meta => { "prefer=${host}" }, environment_resources => linux("${name}", "${stopsInSeconds}");`,
  );
  return `bundle agent main { guest_environments: ${promises.join("")} }
body environment_resources linux(name, seconds) {
  env_spec => "<domain type='qemu'><name>$(name)</name><memory unit='MiB'>192</memory>
    <os><type machine='pc'>hvm</type></os><features><acpi/><apic/></features>
    <devices>
      <disk type='file'><driver type='qcow2'/><source file='/srv/guests/$(name).qcow2'/><target dev='vda'/>
        <serial>stops-in-$(seconds)</serial></disk>
      <serial type='pty'><log file='/var/log/consoles/$(name)' append='on'/></serial>
      <video><model type='vga'/></video>
    </devices></domain>";
}
`;
}
