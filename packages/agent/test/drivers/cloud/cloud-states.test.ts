import { describeStateMatrix } from "../state-matrix.ts";
import { cloudHost } from "./cloud-host.ts";

describeStateMatrix("states of instances in a cloud", cloudHost, { inCloud: true });
