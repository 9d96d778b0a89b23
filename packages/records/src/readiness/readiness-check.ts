/** Forecasts whether a start would succeed on this host, from its record, replicas, data and requirements. */
import type { GuestId, StartObstacle } from "@berth/claims";
import type { BasePorts } from "../ports.ts";
import type { StartCheck } from "../start/start-check.ts";
import { all, attempt, type Task } from "../task.ts";
import { obstacleOf, type Shortfall } from "./verdict.ts";

/** Undefined means that the guest could start here. A guest is absent if the hypervisor did not respond. */
export type Verdicts = ReadonlyMap<GuestId, StartObstacle | undefined>;

export type Report = (guests: readonly GuestId[], verdicts: Verdicts) => void;

/** Guests whose checks may wait for the same storage. */
export interface CheckGroup {
  readonly guests: readonly GuestId[];
  /** Updates what the host knows about the group's storage, before anything is inspected. */
  refresh?(): Task;
  /** What the guests' definitions require and this host lacks. Fails if the hypervisor does not respond. */
  shortfalls(): Task<ReadonlyMap<GuestId, readonly Shortfall[]>>;
}

export interface RequirementPorts {
  /** Undefined if the guest is not promised. */
  hypervisorOf(guest: GuestId): string | undefined;
  /** Partitions guests of one hypervisor. Fails if it does not respond. */
  groupsOf(guests: readonly GuestId[]): Task<readonly CheckGroup[]>;
}

export interface ReadinessCheckPorts extends Pick<BasePorts, "guest"> {
  readonly startCheck: Pick<StartCheck, "recordOf" | "waiver" | "awaitRecords" | "dataObstacles" | "leftovers">;
  readonly replicas: { obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string | undefined>> };
  readonly requirements: RequirementPorts;
  /** The guests that had a process on this host at the last poll. */
  activeGuests(): ReadonlySet<GuestId>;
}

export class ReadinessCheck {
  readonly #ports: ReadinessCheckPorts;

  constructor(ports: ReadinessCheckPorts) {
    this.#ports = ports;
  }

  /** Reports the results in groups, so that a hung mount delays only the guests on it. Never fails. */
  *run(guests: readonly GuestId[], report: Report): Task {
    const active = this.#ports.activeGuests();
    const byHypervisor = new Map<string | undefined, GuestId[]>();
    for (const guest of guests) {
      const hypervisor = active.has(guest) ? undefined : this.#ports.requirements.hypervisorOf(guest);
      const others = byHypervisor.get(hypervisor);
      if (others === undefined) byHypervisor.set(hypervisor, [guest]);
      else others.push(guest);
    }
    const exempt = byHypervisor.get(undefined);
    byHypervisor.delete(undefined);
    if (exempt !== undefined) report(exempt, new Map(exempt.map((guest) => [guest, undefined])));
    yield* all([...byHypervisor.values()].map((each) => this.#checkHypervisor(each, report)));
  }

  *#checkHypervisor(guests: readonly GuestId[], report: Report): Task {
    const groups = yield* attempt(this.#ports.requirements.groupsOf(guests));
    if (groups.ok) yield* all(groups.value.map((group) => this.#checkGroup(group, report)));
    else report(guests, new Map());
  }

  *#checkGroup(group: CheckGroup, report: Report): Task {
    const verdicts = yield* attempt(this.#verdicts(group));
    report(group.guests, verdicts.ok ? verdicts.value : new Map());
  }

  *#verdicts(group: CheckGroup): Task<Verdicts> {
    const { replicas, startCheck } = this.#ports;
    const { guests } = group;
    const strict = guests.filter((guest) => startCheck.waiver(guest) === undefined);
    const outdated = yield* startCheck.awaitRecords(
      new Map(strict.map((guest) => [guest, this.#ports.guest(guest)?.requiredRecord])),
    );
    if (group.refresh !== undefined) yield* group.refresh();
    const [stale, data, unmet] = yield* all([
      replicas.obstacles(guests),
      startCheck.dataObstacles(guests),
      group.shortfalls(),
    ]);
    return new Map(
      guests.map((guest) => {
        const why = outdated.get(guest) ?? stale.get(guest) ?? startCheck.leftovers(guest).obstacle;
        if (why !== undefined) return [guest, { guest, why }];
        const record = startCheck.recordOf(guest);
        return [guest, obstacleOf({ guest, record, data: data.get(guest), shortfalls: unmet.get(guest) ?? [] })];
      }),
    );
  }
}
