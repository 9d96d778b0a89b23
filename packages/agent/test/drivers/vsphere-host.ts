import { openVsphere } from "@berth/drivers/esx/vsphere-hypervisor";
import { editObjects, startRelay, withConnectionState } from "../../../../test/support/vsphere/relay.ts";
import { startVsphere } from "../../../../test/support/vsphere/start.ts";
import type { MatrixHost } from "./state-matrix.ts";

export async function vsphereHost(): Promise<MatrixHost> {
  const vsphere = await startVsphere();
  const relay = await startRelay(vsphere);
  return {
    open: () => openVsphere(relay.uri),
    type: "esx",
    config: { uris: { esx: `${vsphere.uri}&datastore=LocalDS_0` } },
    baseline: "[LocalDS_0] images/base.vmdk",
    guestXml: machineXml,
    networkXml: (name) => `<network><name>${name}</name><portgroup name='${name} guests'/></network>`,
    // vSphere reports a crashed guest as off.
    arrangeCrashed: async (name) => {
      const hypervisor = await openVsphere(vsphere.uri);
      await hypervisor.perform({ kind: "destroy-domain", domain: name, reason: "crash", tag: "live" });
      await hypervisor.close();
    },
    arrangeUnknown: async (name) => {
      relay.rule = editObjects(`>${name}<`, (guest) => withConnectionState(guest, "disconnected"));
      return async () => {
        relay.rule = undefined;
      };
    },
    undefineOfActiveNetwork: "OPERATION_INVALID",
    differs: {
      // A running guest cannot be unregistered.
      "undefine-domain": { running: "OPERATION_INVALID", paused: "absent" },
      "set-vcpus of the next boot": { running: "OPERATION_FAILED" },
    },
    volumeFolder: "[LocalDS_0] contract",
    volumeEnding: ".vmdk",
    close: () => {
      relay.stop();
      return vsphere.stop();
    },
  };
}

/** Returns a guest without disks. With `deaf`, its description tells the simulator to ignore shutdown requests. */
const machineXml: MatrixHost["guestXml"] = (name, { uuid, vcpus = 1, deaf } = {}) => `<domain type='vmware'>
  <name>${name}</name>
  ${uuid === undefined ? "" : `<uuid>${uuid}</uuid>`}
  ${deaf === true ? "<description>hears nothing</description>" : ""}
  <memory unit='MiB'>32</memory>
  <vcpu>${vcpus}</vcpu>
  <os><type arch='x86_64'>hvm</type></os>
</domain>`;
