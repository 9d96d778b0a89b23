import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, vi } from "vitest";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

export const patience = { timeout: 300_000, interval: 1_000 };

const policy = `body common control { bundlesequence => { "lab" }; }
bundle agent lab { guest_environments: "lab" environment_type => "kvm_net", environment_host => "any", environment_resources => lab; }
body environment_resources lab { env_spec => "<network><name>lab</name><bridge name='lab0' stp='off'/><dns enable='no'/>
  <ip address='198.51.100.1' prefix='24'><tftp root='/srv/guests/boot'/>
  <dhcp><range start='198.51.100.10' end='198.51.100.99'/><bootp file='installer'/></dhcp></ip></network>"; }
`;

/** Three hosts with the package. h1 signs, and guests run on h1 or h2, so h3 neither owns nor signs anything. */
export class Site {
  readonly machines = new MachineRoom();
  readonly hosts = ["h1", "h2", "h3"];

  /** @param shutdownSeconds the system that the installer writes ignores a request to shut down */
  async open(shutdownSeconds = 60): Promise<void> {
    await this.machines.open(this.hosts);
    mkdirSync(this.file("guests/boot"));
    writeFileSync(this.file("guests/boot/installer"), installer());
    writeFileSync(this.file("site.cf"), policy);
    writeFileSync(
      this.file("site.yaml"),
      `volume_dir: /srv/guests\nsign_for_members: true\nobserver_group: adm\nshutdown_timeout: ${shutdownSeconds}\n`,
    );
    for (const host of this.hosts)
      this.on(host, "dpkg -i /share/*.deb && install -Dm644 /share/site.yaml /etc/berth/conf.d/site.yaml");
    this.on("h1", "berth fleet init --fleet shop --profile standard --tokens 2 > /share/tokens");
    for (const [index, host] of ["h2", "h3"].entries())
      this.on(host, `BERTH_TOKEN=$(sed -n ${index + 1}p /share/tokens) berth fleet join`);
    await this.succeeds("h1", "[ $(berth fleet members | grep -cw yes) -ge 3 ]");
    this.on("h1", "berth policy push /share/site.cf --wait");
  }

  /** The path on this machine of a file below the hosts' /share. */
  file(name: string): string {
    return join(this.machines.host("h3").share, name);
  }

  on(host: string, command: string): string {
    return this.machines.host(host).must(command);
  }

  berth(line: string): string {
    return this.on("h3", `berth ${line}`);
  }

  refuses(line: string, words: string): void {
    expect(this.machines.host("h3").run(`berth ${line}`)).toEqual({
      status: 6,
      output: expect.stringContaining(words),
    });
  }

  succeeds(host: string, command: string): Promise<string> {
    return vi.waitFor(() => this.on(host, command), patience);
  }

  /** Each host has its own copy of the network, so only the owner reaches the guest. A changed host key fails ssh. */
  async inGuest(guest: string, command: string): Promise<string> {
    const address = `$(virsh domifaddr ${guest} --source agent | grep -om1 '198[0-9.]*')`;
    const options = [
      "BatchMode=yes",
      "ConnectTimeout=30",
      "StrictHostKeyChecking=accept-new",
      "UserKnownHostsFile=/share/known",
      `HostKeyAlias=${guest}`,
    ];
    const ssh = `ssh -q -F none -i /share/key ${options.map((option) => `-o ${option}`).join(" ")}`;
    return (await this.succeeds(await this.ownerOf(guest), `a=${address} && ${ssh} root@$a '${command}'`)).trim();
  }

  /** Waits until the guest runs on one of these hosts. */
  async ownerOf(guest: string, among = "h[12]"): Promise<string> {
    return (
      (await this.succeeds("h3", `berth get guests ${guest} 2> /dev/null | grep -E ' ${among} +running'`)).split(
        / +/,
      )[1] ?? ""
    );
  }
}

/**
 * A boot program that writes a system to the first disk and reboots. The system answers each serial byte with the next.
 */
function installer(): Buffer {
  const install = [
    ...[0x31, 0xc0, 0x8e, 0xc0, 0xbb, 0x00, 0x7e], // es:bx = the second sector of this program
    ...[0xb8, 0x01, 0x03, 0xb9, 0x01, 0x00, 0xba, 0x80, 0x00, 0xcd, 0x13], // int 13h: write it to the disk
    ...[0xb0, 0x06, 0xba, 0xf9, 0x0c, 0xee], // reset
  ];
  const system = [
    ...[0xfb, 0xf4], // wait for the next timer tick
    ...[0xba, 0xfd, 0x03, 0xec, 0xa8, 0x01, 0x74, 0xf6], // again, unless a byte has arrived
    ...[0xb2, 0xf8, 0xec, 0xfe, 0xc0, 0xee], // send its successor
    ...[0xb4, 0x0e, 0x31, 0xdb, 0xcd, 0x10, 0xeb, 0xe8], // show that on the display too, and start over
  ];
  const image = Buffer.alloc(2048);
  image.set(install);
  image.set(system, 512);
  image.set([0x55, 0xaa], 1022);
  return image;
}
