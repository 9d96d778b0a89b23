/** The ports through which one agent run sees its guests' images and firmware files. */

import type { FirmwareLocation } from "@berth/domain-xml";
import type { FoundDisk } from "@berth/records/disks";
import type { DiskPorts } from "@berth/records/ports";
import type { RecordedFirmware, StateRecord } from "@berth/records/state-record";
import { immediately, sleep, type Task } from "@berth/records/task";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";
import { drbdDevice } from "../replicas/drbd-host.ts";
import type { GuestData, Image } from "./guest-data.ts";
import { chainOf } from "./guest-data.ts";
import type { PortCalls } from "./port-calls.ts";
import { PortError } from "./port-error.ts";

/** An inspection costs a child process. */
const probeMs = 4;
const probeDeadlineMs = 10_000;
const probePollMs = 250;
const installMs = 10;
/** The time between two writes, as a file's modification time shows it. */
const writeMs = 10_000;
const imageBytes = 1;

const missing: FoundDisk = { status: { is: "missing" }, shared: false, ids: [] };
const silent: FoundDisk = { status: { is: "unknown", why: "/shared does not respond" }, shared: true, ids: [] };

export function nvramOf({ name, spec }: GuestData): string | undefined {
  return spec.firmware ? `/nvram/${name}.fd` : undefined;
}

/** The generation of the firmware state in a record, or undefined if this copy of the record lacks it. */
export function firmwareIn({ firmware: [nvram] }: Pick<StateRecord, "firmware">): number | undefined {
  return nvram === undefined ? 0 : nvram.files && Number(Object.values(nvram.files)[0]);
}

export function hasFingerprintOf({ disks: [disk] }: StateRecord, image: Image): boolean {
  return disk?.inode === String(image.inode);
}

export function filePorts(machine: ProcessHost, ports: HostPorts, calls: PortCalls) {
  const { node, storage } = machine;
  const imageAt = (path: string) => ports.data.withImage(path)?.at(node, path);
  const userOf = (nvram: string) => ports.data.all.find((data) => nvramOf(data) === nvram);

  function inspectDisk(path: string): FoundDisk {
    const mirror = [...ports.mirrors.values()].find(({ guest }) => drbdDevice(guest) === path);
    if (mirror?.on(node) !== undefined) return { status: { is: "present" }, path, shared: true, ids: [path] };
    const image = imageAt(path);
    if (image === undefined) return missing;
    if (image.isShared && storage.lostMs !== undefined) return silent;
    const file = {
      mount: image.isShared ? "/shared" : "/",
      stamp: { bytes: image.isHalfCopied ? 0 : imageBytes, modifiedMs: image.generation * writeMs },
    };
    return { ...found(path, image.inode, image.isShared), ...file };
  }

  function inspectNvram({ path }: FirmwareLocation): FoundDisk {
    const file = userOf(path)?.on(node).firmware;
    return file === undefined ? missing : found(path, file.inode, false);
  }

  function readNvram(location: FirmwareLocation): RecordedFirmware[] {
    const file = userOf(location.path)?.on(node).firmware;
    if (file === undefined) return [];
    const { status: _, path: _path, ...fingerprint } = found(location.path, file.inode, false);
    return [{ ...location, ...fingerprint, files: { vars: String(file.generation) } }];
  }

  /** A probe of a lost share hangs until its deadline. */
  function* probe<Value>(paths: readonly string[], look: () => Value): Task<Value> {
    const isShared = paths.some((path) => imageAt(path)?.isShared === true);
    for (let ms = 0; isShared && storage.lostMs !== undefined && ms < probeDeadlineMs; ms += probePollMs)
      yield* sleep(calls.timers, probePollMs);
    return yield* calls.perform(probeMs, look);
  }

  function overlaysOf(path: string, known: Pick<ReadonlySet<string>, "has">): readonly string[] | undefined {
    const image = imageAt(path);
    if (image?.isShared === true && storage.lostMs !== undefined) return undefined;
    const overlay = image?.overlay;
    const isNewer = overlay?.isShared === image?.isShared && (overlay?.generation ?? 0) > (image?.generation ?? 0);
    return overlay !== undefined && isNewer && !known.has(overlay.path) ? [overlay.path] : [];
  }

  const disks: DiskPorts = {
    inspectDisks(sources) {
      const paths = sources.map(({ place }) => place);
      return probe(paths, () => paths.map(inspectDisk));
    },
    backingChain: (path) => probe([path], () => chainOf(imageAt(path)?.backing).map((image) => image.path)),
    imageDigest: (path) => probe([path], () => imageAt(path)?.generation.toString()),
    readImage: ({ stamp }) =>
      immediately(() => {
        const isShort = stamp.bytes < imageBytes && ports.flaws.overlooksMissingEnd !== true;
        const shortfall = isShort && { shortfall: { neededBytes: imageBytes, mayBeUnsynced: false } };
        return { is: "read", virtualBytes: imageBytes, ...shortfall };
      }),
    inspectFirmware: (locations) => calls.perform(probeMs, () => locations.map(inspectNvram)),
    readFirmware: (locations) => calls.perform(probeMs, () => locations.flatMap(readNvram)),
    installFirmware: (nvram) =>
      calls.perform(installMs, () => userOf(nvram.path)?.replaceFirmware(node, firmwareIn({ firmware: [nvram] }))),
  };
  return {
    ...disks,
    receivedDisks(guest: string) {
      const received = ports.data.on(node, guest)?.on(node).received;
      if (received === undefined) return undefined;
      const { path, inode } = received.image;
      return { ...received, copies: [{ ...found(path, inode, false), path }] };
    },
    newerOverlays: (path: string, known: Pick<ReadonlySet<string>, "has">) =>
      probe([path], () => overlaysOf(path, known)),
    watch(paths: readonly string[], changed: () => void): () => void {
      const files = paths.map((path) => userOf(path)?.on(node));
      if (files.some((each) => each?.firmware === undefined)) throw new PortError("there is no such file to watch");
      let cancel = (): void => {};
      const watcher = (): void => {
        cancel();
        cancel = calls.timers.after(0, changed);
      };
      for (const each of files) each?.firmwareWatchers.add(watcher);
      return () => {
        cancel();
        for (const each of files) each?.firmwareWatchers.delete(watcher);
      };
    },
  };
}

function found(path: string, inode: number, shared: boolean): FoundDisk {
  return { status: { is: "present" }, path, shared, ids: [`${path} ${inode}`], inode: String(inode) };
}
