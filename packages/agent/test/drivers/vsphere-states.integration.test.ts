import { describeStateMatrix } from "./state-matrix.ts";
import { vsphereHost } from "./vsphere-host.ts";

describeStateMatrix("states of guests on a simulated ESX host", vsphereHost, { inVsphere: true });
