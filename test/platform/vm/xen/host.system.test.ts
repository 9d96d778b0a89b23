/** Tests the hypervisor contract, the promised states and Xen's specifics on one host. Run with `npm run xen`. */
import { afterAll, beforeAll } from "vitest";
import { describeHypervisorContract } from "../../../../packages/agent/test/drivers/hypervisor-contract.ts";
import { describeStateMatrix } from "../../../../packages/agent/test/drivers/state-matrix.ts";
import { Shells } from "./shells.ts";
import { describeXen } from "./suite.ts";
import { xenHost } from "./xen-host.ts";
import { XenLab } from "./xen-lab.ts";
import { describeXenSpecifics } from "./xen-specifics.ts";

describeXen("a Xen host", () => {
  let lab: XenLab | undefined;
  let shells: Shells;
  let uri: string;

  beforeAll(async () => {
    lab = await XenLab.open({ withPackage: false });
    const machine = await lab.host("h1");
    shells = new Shells(await lab.forward(machine, 1, "EXEC:sh,nofork"));
    uri = `xen+unix:///system?socket=${await lab.forward(machine, 2, "UNIX:/run/libvirt/libvirt-sock")}`;
  }, 1_800_000);
  afterAll(() => lab?.close());

  describeXenSpecifics(() => ({ shells, uri }));
  describeStateMatrix("promised states of Xen guests", async () => xenHost(shells, uri));
  describeHypervisorContract("the hypervisor contract on Xen", async () => xenHost(shells, uri));
});
