import { type GuestPromise, guestTypes } from "@berth/model";
import type { HostFacts, PolicyWorld } from "@berth/policy";
import type { HypervisorFacts } from "./host-facts/host-facts.ts";
import { PathStamps } from "./path-stamps.ts";
import type { PolicyLoad } from "./policy-load-types.ts";
import { type EvaluationInputs, WatchedWorld } from "./watched-world.ts";

/**
 * Caches the last policy load of a long-lived process, since evaluating 1000 guests would dominate a convergence run.
 * The result is valid while the policy's files, this host's facts and everything that the policy accessed are
 * unchanged.
 *
 * Time is an input too. A policy that has read the minute is evaluated again every minute, and any other
 * policy every hour. A policy that reads kernel files, as CFEngine's inventory does, is also evaluated every minute,
 * because their changes cannot be detected.
 */
export class PolicyMemo {
  /** Whether the policy uses classes that depend on the hypervisors, which are then probed before every load. */
  dependsOnHypervisors = false;
  /** By name, the guests of the last valid load, except those whose definitions had findings. */
  faultless: ReadonlyMap<string, GuestPromise> = new Map();
  guarded: ReadonlyMap<string, GuestPromise> = new Map();
  #last: CachedLoad | undefined;
  #watched: WatchedWorld | undefined;
  #stamps: PathStamps | undefined;
  #hypervisorFacts: HypervisorFacts;

  /** @param earlier hypervisor facts known from before this process started. @default none */
  constructor(earlier: HypervisorFacts = { hypervisors: [] }) {
    this.#hypervisorFacts = earlier;
  }

  /** Returns a memo for another version of the policy. */
  fork(): PolicyMemo {
    const memo = new PolicyMemo(this.#hypervisorFacts);
    memo.dependsOnHypervisors = this.dependsOnHypervisors;
    memo.faultless = this.faultless;
    memo.guarded = this.guarded;
    return memo;
  }

  /** A restarting daemon is briefly unreachable, and losing its class would move running guests off the host. */
  withEarlier(now: HypervisorFacts): HypervisorFacts {
    const { hypervisors } = this.#hypervisorFacts;
    this.#hypervisorFacts = {
      ...this.#hypervisorFacts,
      ...now,
      hypervisors: guestTypes.filter((type) => now.hypervisors.includes(type) || hypervisors.includes(type)),
    };
    return this.#hypervisorFacts;
  }

  /** False once a file that the last evaluation accessed has changed, appeared or disappeared. */
  get isCurrent(): boolean {
    return this.#stamps?.isUnchanged() ?? true;
  }

  get paths(): readonly string[] {
    return this.#watched?.paths ?? [];
  }

  get stamp(): string {
    return this.#stamps?.current().join("\n") ?? "";
  }

  async remember(
    request: unknown,
    facts: HostFacts,
    world: PolicyWorld,
    evaluate: (world: PolicyWorld, adopt: (inputs: EvaluationInputs) => void) => Promise<PolicyLoad>,
  ): Promise<PolicyLoad> {
    const last = this.#last;
    if (last !== undefined && last.key === memoKey(request, facts, last.dependsOnTime)) {
      await last.stamps.refresh();
      if (last.stamps.isUnchanged()) return last.load;
    }
    const watched = new WatchedWorld(world);
    const stamps = new PathStamps(watched.inputs.stamps);
    this.#watched = watched;
    this.#stamps = stamps;
    const load = await evaluate(watched.world, (inputs) => watched.adopt(inputs));
    const dependsOnTime = watched.readsKernelFiles || load.readsMinute;
    const key = memoKey(request, facts, dependsOnTime);
    this.#last = watched.isRepeatable ? { key, dependsOnTime, stamps, load } : undefined;
    return load;
  }
}

interface CachedLoad {
  readonly key: string;
  readonly dependsOnTime: boolean;
  readonly stamps: PathStamps;
  readonly load: PolicyLoad;
}

function memoKey(request: unknown, facts: HostFacts, dependsOnTime: boolean): string {
  const { localTime, gmtTime: _, epochSeconds: __, ...stable } = facts;
  const { second: ___, ...minute } = localTime;
  const { minute: ____, ...hour } = minute;
  return JSON.stringify([request, stable, dependsOnTime ? minute : hour]);
}
