import type { GuestId, StateVersion } from "@berth/claims";
import { FormerFirmware } from "@berth/records/start/former-firmware";
import { StartSequence, type StartSequencePorts } from "@berth/records/start/start-sequence";
import type { HostContext } from "../core/host-context.ts";
import { promiseOf, taskOf } from "../core/tasks.ts";
import { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";
import { definitionIn } from "../guests/definitions/definition-in.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import type { DiskAccess } from "../storage/disk-access.ts";
import { type DiskDependencies, hostDiskPorts } from "../storage/records/disk-ports.ts";
import { setFirmwareAside } from "../storage/records/firmware-state.ts";
import type { GuestMetadata } from "../storage/records/guest-metadata.ts";
import { hostPolicyPorts } from "../storage/records/policy-ports.ts";
import type { RecordExchange } from "../storage/records/record-exchange.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";
import type { StateRecorder } from "../storage/records/state-recorder.ts";
import type { ReplicaController } from "../storage/replica-controller.ts";
import type { FleetPass } from "./fleet-pass.ts";

interface Dependencies
  extends Pick<HostContext, "config" | "domains" | "ownership" | "eventLog">,
    DiskDependencies,
    Pick<StartSequencePorts, "startCheck"> {
  readonly records: StateRecordStore;
  readonly recordExchange: Pick<RecordExchange, "machine">;
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
  readonly recorder: Pick<StateRecorder, "machine" | "endStop">;
  readonly metadata: Pick<GuestMetadata, "removeDefinition">;

  readonly diskAccess: Pick<DiskAccess, "keeper">;
  readonly replicas: Pick<ReplicaController, "keeper">;
  readonly passes: Pick<FleetPass, "prepare">;
}

/** Connects the start sequence to this host's hypervisors and convergence. */
export class StartPreparer {
  readonly #sequence: StartSequence;

  constructor(dependencies: Dependencies) {
    const { config, policy, hypervisors, passes, records, startCheck, recorder, diskAccess, replicas } = dependencies;
    const definitions = new AppliedDefinitions(config);
    const definitionOf = (guest: GuestId) =>
      taskOf(async () => {
        const hypervisor = await hypervisors.of(guest);
        return definitionIn(await hypervisor.domainXml([guest], "inactive", { fresh: new Set([guest]) }), guest);
      });
    const define = (guest: GuestId, xml: string, reason: string) =>
      taskOf(async () => {
        const hypervisor = await hypervisors.of(guest);
        await hypervisor.perform({ kind: "define-domain", domain: guest, xml, tag: "next boot", reason });
      });
    const isBuilt = (guest: GuestId) =>
      hypervisors.hasMemory(guest) &&
      !policy.needsDefinition(guest) &&
      policy.promises.get(guest)?.resources.spec === undefined;
    const formerFirmware = new FormerFirmware({
      ...hostDiskPorts(dependencies),
      ...hostPolicyPorts(dependencies),
      self: dependencies.home.self,
      records,
      definitionOf,
      define,
      guest: (guest) => dependencies.ownership.guest(guest),
      log: (entry) => dependencies.eventLog.write(entry),
      statedXml: (guest) =>
        hypervisors.hasMemory(guest) ? policy.promises.get(guest)?.resources.spec?.xml : undefined,
      builtPromise: (guest) => (isBuilt(guest) ? policy.guests.get(guest) : undefined),
      setAside: (path) => taskOf(() => setFirmwareAside(path)),
    });
    this.#sequence = new StartSequence({
      ...hostDiskPorts(dependencies),
      startCheck,
      records,
      recorder: recorder.machine,
      removeDefinition: (domain) => taskOf(() => dependencies.metadata.removeDefinition(domain)),
      endStop: (guest) => policy.guests.has(guest) || recorder.endStop(guest),
      diskAccess: diskAccess.keeper,
      replicas: replicas.keeper,
      isManaged: (guest) => policy.isManaged(guest),
      needsDefinition: (guest) => policy.needsDefinition(guest),
      runsLocally: (guest) => hypervisors.hasMemory(guest),
      definitionOf,
      formerFirmware,
      define,
      self: dependencies.home.self,
      renames: dependencies.recordExchange.machine.renames,
      setAppliedPolicy: (uuid, applied) =>
        applied === undefined ? definitions.forget(uuid) : definitions.put(uuid, applied),
      converge: (guest) => taskOf(() => passes.prepare(guest)),
    });
  }

  /** @throws AgentError REFUSED if the guest lacks the state it last wrote; DiskAccessError; hypervisor errors */
  prepare(guest: GuestId, required: StateVersion | undefined, start: () => Promise<void>): Promise<void> {
    return promiseOf(this.#sequence.prepare(guest, required, () => taskOf(start)));
  }

  /** @returns why a guest that is off at its home cannot get its definition back */
  redefine(guest: GuestId): Promise<string | undefined> {
    return promiseOf(this.#sequence.redefine(guest));
  }

  onStarted(guest: GuestId): Promise<void> {
    return promiseOf(this.#sequence.onStarted(guest));
  }
}
