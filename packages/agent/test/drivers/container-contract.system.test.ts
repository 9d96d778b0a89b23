import { containerHost } from "./container-host.ts";
import { describeHypervisorContract } from "./hypervisor-contract.ts";

describeHypervisorContract("Linux containers", containerHost);
