/** Connects the reports of local state in `@berth/records` to the hypervisor and the peer network. */

import { hash } from "node:crypto";
import type { HostId } from "@berth/claims";
import { type LocalState, LocalStates } from "@berth/records/local-states";
import type { HostContext } from "../../core/host-context.ts";
import { ReplicatedValue } from "../../core/replicated-value.ts";
import type { NoticeHandlers, Service } from "../../core/service.ts";
import { realTimers, taskOf } from "../../core/tasks.ts";
import { definitionIn } from "../../guests/definitions/definition-in.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import { type DiskDependencies, hostDiskPorts } from "./disk-ports.ts";
import type { GuestMetadata } from "./guest-metadata.ts";
import { hostPolicyPorts } from "./policy-ports.ts";
import type { StateRecordStore } from "./state-record-store.ts";

interface Dependencies
  extends DiskDependencies,
    Pick<HostContext, "clock" | "network" | "domains" | "ownership" | "events"> {
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
  readonly records: Pick<StateRecordStore, "get">;
  readonly metadata: Pick<GuestMetadata, "ports">;
}

export class LocalStateService implements Service {
  readonly tickMs = 2_000;
  readonly machine: LocalStates;
  readonly handlers: NoticeHandlers;
  readonly #replicated: ReplicatedValue<"local-states">;
  #guests: readonly LocalState[] = [];

  constructor(dependencies: Dependencies) {
    const { home, domains, ownership, events, hypervisors, records, metadata } = dependencies;
    this.#replicated = new ReplicatedValue(dependencies, "local-states", () => ({
      kind: "local-states",
      version: 1,
      guests: this.#guests,
    }));
    const policyPorts = hostPolicyPorts(dependencies);
    /** Whether the record and the claims of this name are those of an earlier guest. */
    const isNameReused = (guest: string) => {
      const recorded = records.get(guest)?.uuid;
      return recorded !== undefined && recorded !== (policyPorts.promisedUuid(guest) ?? recorded);
    };
    this.machine = new LocalStates({
      ...realTimers,
      ...hostDiskPorts(dependencies),
      ...policyPorts,
      ...metadata.ports,
      guest: (guest) => (isNameReused(guest) ? undefined : ownership.guest(guest)),
      hasRecord: (guest) => records.get(guest) !== undefined && !isNameReused(guest),
      runsElsewhere: (guest) =>
        [...ownership.advertsOf(guest)].some(
          ([host, { state, owner }]) => state === "running" && owner === host && host !== home.self,
        ),
      definitionOf: (guest) =>
        taskOf(async () => {
          if (!domains.byName.has(guest) || !hypervisors.hasMemory(guest)) return undefined;
          return definitionIn(await (await hypervisors.of(guest)).domainXml([guest], "inactive"), guest);
        }),
      digest: (text) => hash("sha256", text, "base64"),
      publish: (guests) => {
        this.#guests = guests;
        this.#replicated.publish();
      },
      onChanged: (guests) => events.emit("local-states-changed", guests),
    });
    this.handlers = { "local-states": (from, { guests }) => this.machine.onReport(from, guests) };
  }

  tick(): void {
    this.machine.tick();
  }

  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.machine.onMembersChanged(members);
  }
}
