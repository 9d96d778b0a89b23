import type { DiskPorts } from "@berth/records/ports";
import { diskHost, inspectDisks } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { taskOf } from "../../core/tasks.ts";
import { inspectFirmware, installFirmware, readFirmware } from "./firmware-state.ts";

export function hostDiskPorts({ home, policy }: Pick<HostContext, "home" | "policy">): DiskPorts {
  const host = () => diskHost(policy.resolveVolume);
  return {
    inspectDisks: (sources) => taskOf(() => inspectDisks(sources, host(), home.self)),
    inspectFirmware: (locations) => taskOf(() => inspectFirmware(locations, host(), home.self)),
    readFirmware: (locations) => taskOf(() => readFirmware(locations, host(), home.self)),
    installFirmware: (firmware) => taskOf(() => installFirmware(firmware)),
  };
}
