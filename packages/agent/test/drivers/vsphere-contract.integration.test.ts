import { describeHypervisorContract } from "./hypervisor-contract.ts";
import { vsphereHost } from "./vsphere-host.ts";

describeHypervisorContract("a simulated ESX host", vsphereHost, { guestsPowerOff: false, inVsphere: true });
