import { containerHost } from "./container-host.ts";
import { describeStateMatrix } from "./state-matrix.ts";

describeStateMatrix("states of containers", containerHost);
