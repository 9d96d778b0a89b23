import type { GuestId } from "@berth/claims";
import { isActive } from "@berth/model";
import { type PeerFenceResponse, ReplicaKeeper } from "@berth/records/replicas/replica-keeper";
import type { StartCheck } from "@berth/records/start/start-check";
import type { ClassifiedDisk } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import { promiseOf, realTimers, taskOf } from "../core/tasks.ts";
import type { AcquireDisks } from "./disk-access.ts";
import type { StateRecorder } from "./records/state-recorder.ts";
import { type ReplicaDependencies, replicaPorts } from "./replica-ports.ts";

interface Dependencies extends ReplicaDependencies {
  readonly policy: Pick<HostContext["policy"], "promises" | "modeOf" | "inForce">;
  readonly recorder: Pick<StateRecorder, "amendReplicas">;
  readonly startCheck: Pick<StartCheck, "recordOf" | "waiver" | "enforce">;
}

/** Connects the replica keeper to the agent. */
export class ReplicaController implements Service {
  readonly keeper: ReplicaKeeper<ClassifiedDisk>;
  readonly tickMs: number;

  constructor(dependencies: Dependencies) {
    const { home, policy, domains, recorder, startCheck } = dependencies;
    this.keeper = new ReplicaKeeper({
      ...replicaPorts(dependencies),
      ...realTimers,
      self: home.self,
      startCheck,
      modeOf: (guest) => policy.modeOf(guest),
      activeGuests: () =>
        policy.inForce.generation === 0 || domains.observation === undefined
          ? undefined
          : [...domains.byName.values()].flatMap(({ name, state }) => (isActive(state) ? [name] : [])),
      recorder: {
        amendReplicas: (guest, find, isRetained) =>
          taskOf(() => recorder.amendReplicas(guest, () => promiseOf(find()), isRetained)),
      },
    });
    this.tickMs = this.keeper.tickMs;
  }

  get guests(): ReadonlySet<GuestId> {
    return this.keeper.guests;
  }

  onPolicyChanged(): void {
    this.keeper.onPolicyChanged();
  }

  onRecordChanged(guest: GuestId): void {
    this.keeper.onRecordChanged(guest);
  }

  tick(): void {
    this.keeper.tick();
  }

  obstacles(guests: readonly GuestId[]): Promise<ReadonlyMap<GuestId, string | undefined>> {
    return promiseOf(this.keeper.obstacles(guests));
  }

  guard(guest: GuestId, acquire: AcquireDisks): AcquireDisks {
    const guarded = this.keeper.guard(guest, (xml) => taskOf(() => acquire(xml)));
    return (xml) => promiseOf(guarded(xml));
  }

  fencePeer(resource: string): Promise<PeerFenceResponse> {
    return promiseOf(this.keeper.fencePeer(resource));
  }
}
