import { disksOf } from "@berth/records/written-disks";
import { settledWithin } from "@berth/runtime/process/settled-within";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { classifyDisk, type DiskSource, diskHost, mayBeVolume } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";

export interface BlockDeviceDependencies extends Pick<HostContext, "home" | "policy" | "domains"> {
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
}

const hypervisorWaitMs = 1_000;

/** Finds this host's block devices that guests write to, here or on another host. */
export class GuestBlockDevices {
  readonly #deps: BlockDeviceDependencies;
  #unrecorded: readonly DiskSource[] = [];
  #reading: Promise<void> | undefined;

  constructor(deps: BlockDeviceDependencies) {
    this.#deps = deps;
  }

  async nodes(): Promise<readonly string[]> {
    const { records, policy, domains, home } = this.#deps;
    this.#reading ??= settledWithin(
      hypervisorWaitMs,
      this.#readUnrecorded().finally(() => {
        this.#reading = undefined;
      }),
    );
    await this.#reading;
    // The operator may have made a physical volume of a former guest's disk.
    const recorded = records.guests.flatMap((guest) => {
      const record = policy.guests.has(guest) || domains.byName.has(guest) ? records.get(guest) : undefined;
      return record === undefined || record.extension?.off === "deleted" ? [] : record.disks;
    });
    const disks = [...recorded, ...this.#unrecorded.map((source) => ({ source, ids: undefined }))];
    const host = diskHost(policy.resolveVolume);
    const nodes = await mapInSlices(
      disks.filter(({ source }) => mayBeVolume(source)),
      ({ source, ids }) => {
        const { identity, location, backend } = classifyDisk(source, host);
        // A path such as /dev/sdb may be a guest's disk on one host, and a physical volume on another.
        const id = identity ?? (backend.shared ? source.place : `${home.self} ${source.place}`);
        return ids?.includes(id) === false ? [] : (location.device?.node ?? []);
      },
    );
    return nodes.flat();
  }

  /** Reads the disks of running domains that have no record. The last result applies while that fails. */
  async #readUnrecorded(): Promise<void> {
    const { domains, records, hypervisors } = this.#deps;
    const sources: DiskSource[] = [];
    for (const guest of domains.activeGuests()) {
      if (records.get(guest) !== undefined || !hypervisors.hasMemory(guest)) continue;
      const { texts } = await (await hypervisors.of(guest)).domainXml([guest], "active");
      sources.push(...disksOf(texts.get(guest) ?? "").map(({ source }) => source));
    }
    this.#unrecorded = sources;
  }
}
