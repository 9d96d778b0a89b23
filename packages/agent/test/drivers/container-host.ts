import { ContainerHypervisor } from "@berth/drivers/lxc/container-hypervisor";
import { type PrivateLibvirtd, startContainerLibvirtd } from "../../../../test/support/libvirtd.ts";
import { libvirtContractHost } from "./libvirt-contract-host.ts";
import type { MatrixHost } from "./state-matrix.ts";

export async function containerHost(): Promise<MatrixHost> {
  const libvirtd = await startContainerLibvirtd();
  const uri = libvirtd.uri("lxc:///system");
  const contract = libvirtContractHost({
    libvirtd,
    uri,
    guestXml: containerXml,
    networkXml: (name) => `<network><name>${name}</name></network>`,
    volumeFolder: "/var/lib/libvirt/contract",
    undefineOfActiveNetwork: "active transient",
    crash: async (virsh, name) => {
      const controller = await libvirtd.run("cat", `/run/libvirt/lxc/${name}.pid`);
      const pid = controller.stdout.trim();
      await libvirtd.run("sh", "-c", `kill -9 $(pgrep -P ${pid})`);
      while ((await virsh("domstate", name)) === "running") {
        // libvirt 9 sometimes misses the exit of a container that has just started, and reports it as running forever.
        const isGone = await libvirtd.run("test", "!", "-e", `/proc/${pid}`).then(
          () => true,
          () => false,
        );
        if (isGone) await virsh("destroy", name).catch(() => undefined);
      }
    },
  });
  const { arrangeManagedSave: _none, ...host } = contract;
  const open = async () => new ContainerHypervisor({ libvirt: await contract.open(), ...containerPaths(libvirtd) });
  const refuses = { "set-vcpus of the next boot": /not supported by the connection driver/ };
  return { ...host, refuses, open, type: "zone", openHypervisor: open, config: { uris: { zone: uri } } };
}

export function containerPaths({ outsidePath }: PrivateLibvirtd) {
  return { cgroupRoot: outsidePath("/sys/fs/cgroup"), runDirectory: outsidePath("/run/libvirt/lxc") };
}

/** With `deaf`, the container's init ignores shutdown requests. */
export const containerXml: MatrixHost["guestXml"] = (name, { uuid, vcpus = 1, vcpusMaximum = vcpus, deaf } = {}) => {
  const trap = deaf === true ? "" : "trap 'exit 0' TERM; ";
  return `<domain type='lxc'>
  <name>${name}</name>
  ${uuid === undefined ? "" : `<uuid>${uuid}</uuid>`}
  <memory unit='MiB'>32</memory>
  <vcpu current='${vcpus}'>${vcpusMaximum}</vcpu>
  <os>
    <type>exe</type>
    <init>/bin/sh</init><initarg>-c</initarg><initarg>${trap}while :; do sleep 1000 &amp; wait; done</initarg>
  </os>
  <devices>
    <filesystem type='mount'><source dir='/'/><target dir='/'/></filesystem>
    <console type='pty'/>
  </devices>
</domain>`;
};
