import { uuidOf } from "../../support/fleet/fleet-policy.ts";

/** Path of the ROM (`tickingRom`) on every machine. */
export const romPath = "/var/lib/libvirt/images/ticking.rom";

/**
 * Each guest's only device is a serial port, which the machine forwards to the test (`Machine.ticks`). Without
 * `on_isolated=pause`, a single host would pin its guests and take them off the dead-man's list.
 */
export function guestPolicy(guests: readonly string[]): string {
  const promises = guests.map(
    (name) => `  "${name}"
    meta => { "on_isolated=pause" },
    environment_resources => ${name}, environment_type => "kvm", environment_host => "any", environment_state => "running";
`,
  );
  const bodies = guests.map(
    (name) =>
      `body environment_resources ${name}\n{\n  env_spec => "${guestXml(name, `/dev/virtio-ports/ticks.${name}`)}";\n}\n`,
  );
  return `body common control { bundlesequence => { "fleet" }; }
bundle agent fleet
{
guest_environments:
${promises.join("")}}
${bodies.join("")}`;
}

/** The guest's serial port is the device `port`. It is emulated, because the machine has no acceleration. */
export function guestXml(name: string, port: string): string {
  return [
    `<domain type='qemu'><name>${name}</name><uuid>${uuidOf(name)}</uuid>`,
    "<memory unit='MiB'>16</memory><vcpu>1</vcpu>",
    `<os><type arch='x86_64' machine='pc'>hvm</type><loader readonly='yes' type='rom'>${romPath}</loader></os>`,
    "<on_poweroff>destroy</on_poweroff><on_reboot>restart</on_reboot><on_crash>destroy</on_crash>",
    "<devices><emulator>/usr/bin/qemu-system-x86_64</emulator>",
    "<controller type='usb' model='none'/><memballoon model='none'/>",
    `<serial type='dev'><source path='${port}'/><target port='0'/></serial></devices></domain>`,
  ].join("");
}
