import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openLibvirtHypervisor } from "@berth/drivers/libvirt/libvirt-hypervisor";
import { connect } from "node-libvirt";
import type { ContractHost } from "../../../../test/support/drivers/contract-host.ts";
import type { PrivateLibvirtd } from "../../../../test/support/libvirtd.ts";

export interface LibvirtContractInit {
  readonly libvirtd: PrivateLibvirtd;
  readonly uri: string;
  readonly guestXml: ContractHost["guestXml"];
  readonly networkXml: ContractHost["networkXml"];
  readonly undefineOfActiveNetwork: ContractHost["undefineOfActiveNetwork"];
  readonly volumeFolder: string;
  readonly crash: (virsh: (...args: string[]) => Promise<string>, name: string) => Promise<void>;
}

export function libvirtContractHost(init: LibvirtContractInit): ContractHost {
  const directory = mkdtempSync(join(tmpdir(), "berth-contract-"));
  let files = 0;
  const fileWith = (xml: string) => {
    files += 1;
    const file = join(directory, `${files}.xml`);
    writeFileSync(file, xml);
    return file;
  };
  const virsh = (...args: string[]) => init.libvirtd.virsh(...args);
  return {
    open: () => openLibvirtHypervisor(init.uri),
    guestXml: init.guestXml,
    networkXml: init.networkXml,
    undefineOfActiveNetwork: init.undefineOfActiveNetwork,
    volumeFolder: init.volumeFolder,
    arrangeTransient: async (name) => void (await virsh("create", fileWith(init.guestXml(name)))),
    // `virsh managedsave` is avoided, because it sometimes waits forever for a job that has ended.
    arrangeManagedSave: async (name) => {
      const connection = await connect(init.uri);
      await connection.domains.managedSave(await connection.domains.lookupByName(name));
      await connection.close();
    },
    arrangeCrashed: (name) => init.crash(virsh, name),
    // Not for the test driver, whose guests are lost with the daemon.
    ...(!init.uri.startsWith("test") && {
      arrangeUnknown: async () => {
        await init.libvirtd.stopDaemon("SIGKILL");
        return () => init.libvirtd.startDaemon();
      },
    }),
    arrangeTransientNetwork: async (name) => void (await virsh("net-create", fileWith(init.networkXml(name)))),
    close: async () => {
      rmSync(directory, { recursive: true, force: true });
      await init.libvirtd.stop();
    },
  };
}
