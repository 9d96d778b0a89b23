/** DRBD between the two hosts, set up with the resource file and the commands of docs/drbd.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { drbdPort } from "../lab/drbd.ts";
import { addressOf, type Machine } from "../lab/machine.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "./lab-testbed.ts";
import type { Storage, Testbed } from "./testbed.ts";
import type { Host } from "./writing-guest.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/drbd.md"), "utf8");
const [resourceFile = "", onBothHosts = "", onFirstHost = "", diskXml = ""] = [
  ...page.matchAll(/^```(?:text|sh|xml)\n(.*?)^```$/gms),
].map(([, block]) => block);

/** Stands in for the manual's LVM volume. */
const linkVolume = "mkdir /dev/vg0; ln -s /dev/ubda /dev/vg0/db";

const machinesOf = new WeakMap<Testbed, Readonly<Record<Host, Machine>>>();

export function machineOf(bed: Testbed, host: Host): Machine {
  const machines = machinesOf.get(bed);
  if (machines === undefined) throw new Error("this testbed has no DRBD");
  return machines[host];
}

const setUp: LabStorageSetUp = async (lab, hosts, berth) => {
  const resource = resourceFile.replace("192.0.2.1", addressOf("h1")).replace("192.0.2.2", addressOf("h2"));
  await Promise.all(
    hosts.map(async (host) => {
      await host.writeFile("/etc/drbd.d/db.res", resource);
      await host.run(`
        ${linkVolume}
        mkdir -p /var/lib/drbd /usr/lib/berth
        ln -sfn ${berth.directory} /usr/lib/berth/current
        ${onBothHosts}
        sync`);
    }),
  );
  await hosts[0].run(`cd /run; qemu-img create -f qcow2 db.qcow2 8M\n${onFirstHost}`);
  const stateOf = (host: Machine) => host.run("cat /proc/drbd");
  return {
    // The test guest has a driver for IDE only.
    disk: diskXml.replace("dev='vda' bus='virtio'", "dev='hda' bus='ide'").replaceAll(/\n */g, ""),
    attach: (host) => host.run(`${linkVolume}; systemctl start drbd`),
    cutPath: () => lab.cut("h1", "h2", drbdPort()),
    read: (owner) => readSectors(owner, "/dev/drbd0", "iflag=direct"),
    async isWhole() {
      const states = await Promise.all(hosts.map(stateOf));
      return states.every((state) =>
        /Connected ro:(Primary\/Secondary|Secondary\/Primary) ds:UpToDate\/UpToDate/.test(state),
      );
    },
  };
};

export const drbd: Storage = {
  name: "drbd",
  onPathLoss: "continues",
  async start(options) {
    let machines: Record<Host, Machine> | undefined;
    const bed = await startLabTestbed((lab, hosts, berth) => {
      machines = { h1: hosts[0], h2: hosts[1] };
      return setUp(lab, hosts, berth);
    }, options);
    if (machines !== undefined) machinesOf.set(bed, machines);
    return bed;
  },
};
