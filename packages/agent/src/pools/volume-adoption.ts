import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { PoolService } from "./pool-service.ts";

interface Dependencies extends Pick<HostContext, "home" | "eventLog"> {
  readonly membership: Pick<Membership, "members">;
  readonly pools: Pick<PoolService, "declared" | "adopt">;
}

/** Marks the files and Ceph images of release 0.4.0. Each takes a process to read, so one host does it once per run. */
export class VolumeAdoption implements Service {
  /** By then the agent has started its guests, and has the records and policies of its peers. */
  readonly tickMs = 300_000;
  readonly #deps: Dependencies;
  readonly #adopted = new Set<string>();
  readonly #startedMs = performance.now();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  tick(): void {
    const { home, membership, pools, eventLog } = this.#deps;
    const first = membership.members.members.find(({ hypervisor, role }) => hypervisor && role !== "observer");
    if (first?.hostId !== home.self || performance.now() - this.#startedMs < this.tickMs) return;
    for (const name of pools.declared.keys()) {
      if (this.#adopted.has(name)) continue;
      this.#adopted.add(name);
      pools.adopt(name).catch((error: unknown) => {
        const text = `the older volumes of the pool ${name} cannot be marked as this fleet's: ${reasonOf(error)}`;
        eventLog.write({ level: "warning", code: "DISK_ACCESS", text });
      });
    }
  }
}
