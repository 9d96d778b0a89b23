/** Defines promised guests that are off, as their next start would. */
import type { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import type { GuestPromise, Ownership } from "@berth/model";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { ConnectionCaches } from "../converge/connection-caches.ts";
import { Pass } from "../converge/pass.ts";

export interface FirstDefinition {
  readonly promise: GuestPromise;
  /** Whether the guest certainly has no data, so that a missing disk may be created. */
  readonly isNew: boolean;
}

/** @returns why a guest could not be defined, by its name */
export async function defineFromPolicy(
  guests: readonly FirstDefinition[],
  config: BerthConfig,
  connections: HypervisorConnections,
): Promise<ReadonlyMap<string, string>> {
  const ownership = new Map<string, Ownership>(
    guests.map(({ promise, isNew }) => [
      promise.name,
      { kind: "holds", epoch: 1, validUntilMs: 0, mayHaveData: !isNew },
    ]),
  );
  const pass = new Pass(
    { config, connections, caches: new ConnectionCaches(config) },
    {
      dryRun: false,
      explain: false,
      onEvent: () => {},
      ownership: () => ownership,
      restrict: (item) => ({
        ...item,
        steps: item.steps.filter(({ kind }) => kind === "create-volume" || kind === "define-domain"),
      }),
    },
  );
  // The planner defines a guest only to start it.
  const promises = guests.map(
    ({ promise }): GuestPromise => ({
      ...promise,
      state: promise.state === "create" ? "create" : "running",
      hostHolds: true,
    }),
  );
  const reports = [...(await pass.run(promises)).values()].filter(
    ({ outcome }) => outcome !== "repaired" && outcome !== "kept",
  );
  return new Map(
    reports.map(({ name, reason, failure }) => [
      name,
      failure?.code === "DISK_MISSING" ? "its disk is missing on this host" : reason.replace(/\.$/, ""),
    ]),
  );
}
