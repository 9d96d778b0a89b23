/** Connects the recorder of `@berth/records` to the hypervisor, the file system and the protocol. */

import { hash } from "node:crypto";
import { type FSWatcher, watch } from "node:fs";
import type { GuestId, RecordedReplicas } from "@berth/claims";
import { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { guestRule } from "@berth/host-policy/promised-guests";
import { isActive, type Observation } from "@berth/model";
import { Recorder, recorderTickMs } from "@berth/records/recorder/recorder";
import { AgentError } from "@berth/runtime/agent-error";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { diskHost, readSwitchBarriers } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { ownIpAddresses } from "../../core/host-facts/ip-addresses.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { Service } from "../../core/service.ts";
import { promiseOf, realTimers, taskOf } from "../../core/tasks.ts";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import { definitionIn } from "../../guests/definitions/definition-in.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import { type DiskDependencies, hostDiskPorts } from "./disk-ports.ts";
import type { GuestMetadata } from "./guest-metadata.ts";
import { hostPolicyPorts } from "./policy-ports.ts";
import type { RecordExchange } from "./record-exchange.ts";
import type { StateRecordStore } from "./state-record-store.ts";
import { type SwitchWatches, sharedImages } from "./switch-watches.ts";

interface Dependencies
  extends Pick<HostContext, "agent" | "config" | "home" | "policy" | "domains" | "ownership" | "eventLog" | "events">,
    DiskDependencies {
  readonly metadata: Pick<GuestMetadata, "ports">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory" | "uriOf">;
  readonly records: StateRecordStore;
  readonly switchWatches: Pick<SwitchWatches, "isInOwnJob" | "firmwareStamp" | "update">;
  readonly recordExchange: Pick<RecordExchange, "publish" | "machine">;
}

export class StateRecorder implements Service {
  /** Guests whose record must allow changed backing images before a block commit begins. */
  readonly aboutToCommit = new Set<GuestId>();
  readonly tickMs = recorderTickMs;
  readonly machine: Recorder;
  readonly #deps: Dependencies;

  constructor(dependencies: Dependencies) {
    const { config, home, policy, domains, ownership, eventLog, events, protocol, hypervisors, switchWatches } =
      dependencies;
    const applied = new AppliedDefinitions(config);
    this.#deps = dependencies;
    this.machine = new Recorder({
      ...realTimers,
      ...hostDiskPorts(dependencies),
      ...hostPolicyPorts(dependencies),
      ...dependencies.metadata.ports,
      self: home.self,
      records: dependencies.records.machine,
      guest: (guest) => ownership.guest(guest),
      standing: () => ownership.standing(),
      handle: (event) => protocol.handle(event),
      log: (entry) => eventLog.write(entry),
      isHosted: (guest) => policy.promises.has(guest) && !policy.isManaged(guest),
      promisedGuests: () => [...policy.promises.keys()].filter((guest) => !policy.isManaged(guest)),
      isDisposable: (guest) => {
        const promise = policy.promises.get(guest);
        return promise !== undefined && guestRule(promise, dependencies.agent).rule.data === "disposable";
      },
      needsDefinition: (guest) => policy.needsDefinition(guest),
      hasMemory: (guest) => hypervisors.hasMemory(guest),
      isActive: (guest) => isActive(domains.byName.get(guest)?.state ?? "shutoff"),
      definition: (guest, which) => taskOf(() => this.#definition(guest, which)),
      diskCapacity: (guest, target) => taskOf(() => this.#diskCapacity(guest, target).catch(() => undefined)),
      appliedPolicy: (uuid) => applied.get(uuid),
      digest: (text) => hash("sha256", text, "base64"),
      ownAddresses: ownIpAddresses,
      randomId: () => crypto.randomUUID(),
      runningJobs: (guest) =>
        taskOf(async () => {
          const jobs = (await hypervisors.of(guest)).histories?.jobs(guest);
          return this.aboutToCommit.has(guest) ? { backupFiles: [], ...jobs, isCommitting: true } : jobs;
        }),
      isRenamed: (guest) => dependencies.recordExchange.machine.renames.hasMoved(guest),
      watch: watchPaths,
      switches: {
        isInOwnJob: (guest) => switchWatches.isInOwnJob(guest),
        barriers: (record) => taskOf(() => readSwitchBarriers(sharedImages(record, policy), diskHost())),
        firmwareStamp: (guest) => taskOf(() => switchWatches.firmwareStamp(guest)),
        onRecorded: (guest, recording) => switchWatches.update(guest, recording),
      },
      endStop: (guest) => this.endStop(guest),
      publish: (record) => dependencies.recordExchange.publish(record),
      recordChanged: (guest) => events.emit("record-changed", guest),
    });
  }

  request(guest: GuestId): void {
    this.machine.request(guest);
  }

  onPolicyApplied(guest: GuestId): void {
    this.machine.onPolicyApplied(guest);
  }

  onPolicyChanged(changed?: readonly GuestId[]): void {
    this.machine.onPolicyChanged(changed);
  }

  onArrived(guest: GuestId): void {
    this.machine.onArrived(guest);
  }

  /** Lifts the stop of a guest that has been renamed or deleted. */
  endStop(guest: GuestId): void {
    const { ownership, protocol } = this.#deps;
    const by = ownership.guest(guest)?.stoppedBy;
    if (by !== undefined)
      protocol.handle({ kind: "operator", command: { kind: "stop", guest, by, forMs: 0, stamp: Date.now() } });
  }

  onPolled(): void {
    const domains = [...this.#deps.domains.byName.values()];
    this.machine.onPolled(domains.flatMap(({ name, state }) => (isActive(state) && state !== "unknown" ? name : [])));
  }

  tick(): void {
    this.machine.tick();
    void mapInSlices([...this.#deps.policy.promises.keys()], (guest) => this.request(guest));
  }

  stop(): void {
    this.machine.stop();
  }

  recordStart(guest: GuestId): Promise<void> {
    return promiseOf(this.machine.recordStart(guest));
  }

  beforePoll({ domains }: Observation): void {
    const active = domains.flatMap(({ name, state }) =>
      isActive(state) ? { guest: name, isPaused: state === "paused" } : [],
    );
    this.machine.beforePoll(active);
  }

  amendReplicas(
    guest: GuestId,
    find: () => Promise<readonly RecordedReplicas[]>,
    isRetained?: (resource: string) => boolean,
  ): Promise<void> {
    return promiseOf(this.machine.amendReplicas(guest, () => taskOf(find), isRetained));
  }

  async #diskCapacity(guest: GuestId, target: string): Promise<number | undefined> {
    const uri = this.#deps.hypervisors.uriOf(guest);
    if (!uri.startsWith("qemu")) return undefined;
    await using images = await GuestImages.open(uri, guest);
    const bytes = await images.capacityBytes(target);
    // For a guest that has stopped meanwhile, libvirt has measured the file.
    return (await images.isActive()) ? bytes : undefined;
  }

  async #definition(guest: GuestId, which: "active" | "inactive"): Promise<string | undefined> {
    const results = await (await this.#deps.hypervisors.of(guest)).domainXml([guest], which);
    // With the passwords redacted, the next owner would start the guest unprotected.
    if (results.redacted?.has(guest)) throw new AgentError("OPERATION_FAILED", "libvirt does not reveal its passwords");
    return definitionIn(results, guest);
  }
}

function watchPaths(paths: readonly string[], changed: () => void): () => void {
  const watchers: FSWatcher[] = [];
  const close = () => {
    for (const watcher of watchers) watcher.close();
  };
  try {
    for (const path of paths) watchers.push(watch(path, { persistent: false }, changed).on("error", changed));
  } catch (error) {
    close();
    throw error;
  }
  return close;
}
