import { describeHypervisorContract } from "../hypervisor-contract.ts";
import { cloudHost } from "./cloud-host.ts";

describeHypervisorContract("instances in a cloud", cloudHost, { guestsPowerOff: true, inCloud: true });
