/** For speed, the adapter runs on the test machine. libvirt's socket is forwarded to it, and `xl` runs in the host. */

import type { MatrixHost } from "../../../../packages/agent/test/drivers/state-matrix.ts";
import { openLibvirtHypervisor } from "../../../../packages/drivers/src/libvirt/libvirt-hypervisor.ts";
import { XenHypervisor } from "../../../../packages/drivers/src/xen/xen-hypervisor.ts";
import { Xl } from "../../../../packages/drivers/src/xen/xl.ts";
import type { Shells } from "./shells.ts";
import { guestKernel } from "./xen-lab.ts";

export const xenGuestXml: MatrixHost["guestXml"] = (name, { uuid, vcpus = 1, vcpusMaximum = vcpus, deaf } = {}) =>
  `<domain type='xen'>
  <name>${name}</name>${uuid === undefined ? "" : `<uuid>${uuid}</uuid>`}
  <memory unit='MiB'>32</memory>
  <vcpu current='${vcpus}'>${vcpusMaximum}</vcpu>
  <os><type machine='xenpv'>linux</type><kernel>${guestKernel}</kernel>${deaf === true ? "<cmdline>deaf</cmdline>" : ""}</os>
  <devices></devices>
</domain>`;

const subnets = new Map<string, number>();

/** The network has no firewall rules, because installing them on the emulated CPU would make libvirt calls time out. */
function networkXml(name: string): string {
  if (!subnets.has(name)) subnets.set(name, subnets.size);
  const address = `<ip address='10.80.${subnets.get(name)}.1' prefix='24'/>`;
  return `<network><name>${name}</name><forward mode='open'/><dns enable='no'/>${address}</network>`;
}

export function xlOf(machine: Shells, isBroken = () => false): Xl {
  return new Xl({
    run: async (args) => {
      if (isBroken()) return { failed: true, out: "", stderr: "cannot init xl context" };
      const { status, out } = await machine.run(`/usr/lib/xen-4.17/bin/xl ${args.join(" ")}`);
      return { failed: status !== 0, out, stderr: out };
    },
  });
}

/** Closing the returned host leaves the machine running, because it is slow to boot. */
export function xenHost(machine: Shells, uri: string): MatrixHost {
  let isXlBroken = false;
  const open = async () =>
    new XenHypervisor({ libvirt: await openLibvirtHypervisor(uri), xl: xlOf(machine, () => isXlBroken) });
  const virsh = async (args: string, input = "") => {
    await machine.must(`virsh -c xen:///system ${args} <<'END'\n${input}\nEND`);
  };
  return {
    open,
    openHypervisor: open,
    networkXml,
    // Use guests that do not tick: ticks cost emulated CPU time, and the contract does not need them.
    guestXml: (name, init) => xenGuestXml(name, { ...init, deaf: true }),
    type: "xen",
    config: { uris: { xen: uri } },
    volumeFolder: "/var/lib/libvirt/contract",
    undefineOfActiveNetwork: "active transient",
    // The driver allows a guest no more vCPUs than the host has CPUs, and this host has one.
    refuses: { "set-vcpus of the next boot": /greater than max allowable/ },
    differs: { "set-vcpus of the next boot": { transient: "OPERATION_INVALID" } },
    arrangeTransient: (name) => virsh("create /dev/stdin", xenGuestXml(name, { deaf: true })),
    arrangeTransientNetwork: (name) => virsh("net-create /dev/stdin", networkXml(name)),
    arrangeCrashed: async (name) => {
      await machine.must(`xl destroy ${name}; while [ -e /run/libvirt/libxl/${name}.xml ]; do sleep 0.5; done`);
    },
    // XenStore cannot be restarted, so its failure is simulated.
    arrangeUnknown: async () => {
      isXlBroken = true;
      return async () => {
        isXlBroken = false;
      };
    },
    close: async () => {},
  };
}
