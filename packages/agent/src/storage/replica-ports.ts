import { isActive } from "@berth/model";
import type { ReplicaPorts } from "@berth/records/replicas/replica-ports";
import type { ClassifiedDisk } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import { taskOf } from "../core/tasks.ts";
import { type ReplicaSources, replicasOf } from "./records/replicas-of.ts";
import type { ReplicaReader } from "./replica-reader.ts";

export interface ReplicaDependencies extends ReplicaSources, Pick<HostContext, "eventLog" | "domains"> {
  readonly policy: Pick<HostContext["policy"], "promises">;
  readonly records: ReplicaSources["records"] & ReplicaPorts<ClassifiedDisk>["records"];
  readonly replicaReader: ReplicaReader;
}

export function replicaPorts(dependencies: ReplicaDependencies): ReplicaPorts<ClassifiedDisk> {
  const { ownership, eventLog, records, policy, domains, replicaReader } = dependencies;
  return {
    records,
    guest: (guest) => ownership.guest(guest),
    log: (entry) => eventLog.write(entry),
    replicasOf: (guest) => replicasOf(dependencies, guest),
    isPromised: (guest) => policy.promises.has(guest),
    isActive: (guest) => isActive(domains.byName.get(guest)?.state ?? "shutoff"),
    storage: {
      isReplicated: (record) => replicaReader.isReplicated(record),
      disksOfRecord: (record) => replicaReader.disksOfRecord(record),
      disksOfDefinition: (xml) => replicaReader.disksOfDefinition(xml),
      read: (disks) => taskOf(() => replicaReader.read(disks)),
      rejoin: (disk, isStale) => taskOf(() => replicaReader.rejoin(disk, isStale)),
    },
  };
}
