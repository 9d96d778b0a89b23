import type { DiskPorts } from "@berth/records/ports";
import { backingChain, diskHost, type ImageDigests, inspectDisks, readImage } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { taskOf } from "../../core/tasks.ts";
import { inspectFirmware, installFirmware, readFirmware } from "./firmware-state.ts";

export interface DiskDependencies extends Pick<HostContext, "home" | "policy"> {
  readonly imageDigests: Pick<ImageDigests, "of">;
}

export function hostDiskPorts({ home, policy, imageDigests }: DiskDependencies): DiskPorts {
  const host = () => diskHost(policy.resolveVolume);
  return {
    inspectDisks: (sources) => taskOf(() => inspectDisks(sources, host(), home.self)),
    inspectFirmware: (locations) => taskOf(() => inspectFirmware(locations, host(), home.self)),
    readFirmware: (locations) => taskOf(() => readFirmware(locations, host(), home.self)),
    backingChain: (path) => taskOf(() => backingChain(path, host())),
    imageDigest: (path) => taskOf(() => imageDigests.of(path, host())),
    readImage: (file, isThorough) => taskOf(() => readImage(file, isThorough, host())),
    installFirmware: (firmware) => taskOf(() => installFirmware(firmware)),
  };
}
