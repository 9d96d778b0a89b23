/** Implements `scsi_reservations`: keeps this host registered with SCSI units, and preempts former owners. */

import type { GuestId } from "@berth/claims";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { isActive } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import {
  type Acquisition,
  type BlockDevice,
  classifyDisk,
  type DiskHost,
  diskHost,
  isOnScsiUnits,
  mayBeVolume,
  ScsiReservations,
  type ScsiUnit,
  type StorageHost,
  scsiUnitsOf,
} from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { StateRecordStore } from "./records/state-record-store.ts";

interface Dependencies extends Pick<HostContext, "eventLog"> {
  readonly agent: Pick<HostContext["agent"], "scsiReservations">;
  readonly policy: Pick<HostContext["policy"], "promises" | "resolveVolume">;
  readonly domains: Pick<HostContext["domains"], "byName" | "isReachable">;
  readonly ownership: Pick<HostContext["ownership"], "guest" | "standing">;
  readonly records: Pick<StateRecordStore, "get">;
  readonly storageHost: StorageHost;
}

export class ScsiFence implements Service {
  readonly tickMs = 10_000;
  readonly #deps: Dependencies;
  readonly #diskHost: () => DiskHost;
  readonly #reservations: ScsiReservations;
  #problems: readonly string[] = [];
  #isChecking = false;

  constructor(dependencies: Dependencies, host = () => diskHost(dependencies.policy.resolveVolume)) {
    const { storageHost, ownership } = dependencies;
    this.#deps = dependencies;
    this.#diskHost = host;
    this.#reservations = new ScsiReservations({
      run: storageHost.run,
      incarnation: () => ({ host: storageHost.self, inc: ownership.standing().inc }),
      idleDevices: (unit) => this.idleDevices(unit),
    });
  }

  get problems(): readonly string[] {
    return this.#problems;
  }

  tick(): void {
    if (!this.#deps.agent.scsiReservations || this.#isChecking || this.#blocker() !== undefined) return;
    this.#isChecking = true;
    void this.#check().finally(() => {
      this.#isChecking = false;
    });
  }

  /** The returned function serves one start or incoming migration. Undefined without `scsi_reservations`. */
  reserver(guest: GuestId, { formerOwners, requireClaim }: Acquisition): Acquisition["reserve"] {
    if (!this.#deps.agent.scsiReservations) return undefined;
    const incarnations = this.#deps.ownership.guest(guest)?.formerIncarnations ?? [];
    const preemption = { formerOwners: incarnations.filter(({ host }) => formerOwners.includes(host)), requireClaim };
    const secured = new Map<string, Promise<void>>();
    return async (device) => {
      if (device.layers === undefined)
        throw new AgentError("OPERATION_FAILED", "an underlying block device has disappeared");
      for (const unit of isOnScsiUnits(device) ? scsiUnitsOf(device) : []) {
        const name = [unit.id, ...unit.paths].join();
        if (!secured.has(name)) secured.set(name, this.#reservations.secure(unit, preemption));
      }
      await Promise.all(secured.values());
    };
  }

  /** See `Registrant.idleDevices`. */
  idleDevices(unit: ScsiUnit): readonly string[] {
    const { policy, ownership } = this.#deps;
    const blocker = this.#blocker();
    if (blocker !== undefined) throw new AgentError("REFUSED", blocker);
    const host = this.#diskHost();
    return [...policy.promises.keys()].flatMap((guest) => {
      const view = ownership.guest(guest);
      const hasProcess = this.#hasProcess(guest);
      if (hasProcess && (view === undefined || view.owned || view.arrival !== undefined)) return [];
      const nodes = this.#devicesOf(guest, host).flatMap((device) =>
        device.node !== undefined && scsiUnitsOf(device).some(({ id }) => id === unit.id) ? device.node : [],
      );
      if (hasProcess && nodes.length > 0)
        throw new AgentError("REFUSED", `an old copy of ${guest} is still here, and may have writes in flight`);
      return nodes;
    });
  }

  /** Registrations must not change without a lease: guests that this host considers its own may run elsewhere. */
  #blocker(): string | undefined {
    const { ownership, domains } = this.#deps;
    if (ownership.standing().leaseRemainingMs <= 0) return "this host has no lease";
    return domains.isReachable ? undefined : "the hypervisor does not respond";
  }

  async #check(): Promise<void> {
    const { policy, eventLog, storageHost } = this.#deps;
    const host = this.#diskHost();
    const found = await mapInSlices([...policy.promises.values()], ({ name, hostHolds }) =>
      hostHolds || this.#hasProcess(name) ? this.#devicesOf(name, host).flatMap(scsiUnitsOf) : [],
    );
    const units = new Map(found.flat().map((unit) => [unit.id, unit]));
    const results = await Promise.all(
      [...units.values()].map((unit) =>
        this.#reservations.maintain(unit).then(
          () => [],
          (error: unknown) => [`${storageHost.self} cannot register with SCSI unit ${unit.id}: ${reasonOf(error)}`],
        ),
      ),
    );
    const problems = results.flat();
    for (const text of problems)
      if (!this.#problems.includes(text)) eventLog.write({ level: "warning", code: "DISK_ACCESS", text });
    this.#problems = problems;
  }

  #hasProcess(guest: GuestId): boolean {
    return isActive(this.#deps.domains.byName.get(guest)?.state ?? "shutoff");
  }

  /** The state record adds manually attached disks to those of the promise. */
  #devicesOf(guest: GuestId, host: DiskHost): readonly BlockDevice[] {
    const { policy, records } = this.#deps;
    const promise = policy.promises.get(guest);
    const promised =
      promise === undefined ? [] : promisedDefinition(promise).disks.filter(({ exclusive }) => exclusive);
    const disks = [...promised, ...(records.get(guest)?.disks ?? []).map(({ source }) => source)].filter(mayBeVolume);
    return [...new Map(disks.map((disk) => [disk.place, disk])).values()]
      .flatMap((disk) => classifyDisk(disk, host).location.device ?? [])
      .filter(isOnScsiUnits);
  }
}
