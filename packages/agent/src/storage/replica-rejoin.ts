import { Rejoiner } from "@berth/records/replicas/rejoiner";
import type { ClassifiedDisk } from "@berth/storage";
import type { Service } from "../core/service.ts";
import type { DiskAccess } from "./disk-access.ts";
import type { ReplicaController } from "./replica-controller.ts";
import { type ReplicaDependencies, replicaPorts } from "./replica-ports.ts";

interface Dependencies extends ReplicaDependencies {
  readonly diskAccess: Pick<DiskAccess, "keeper">;
  readonly replicas: Pick<ReplicaController, "keeper">;
}

export class ReplicaRejoin extends Rejoiner<ClassifiedDisk> implements Service {
  constructor(dependencies: Dependencies) {
    super({
      ...replicaPorts(dependencies),
      isHypervisorReachable: () => dependencies.domains.isReachable,
      diskKeeper: dependencies.diskAccess.keeper,
      replicaKeeper: dependencies.replicas.keeper,
    });
  }
}
