import type { GuestId, HostId, StartObstacle } from "@berth/claims";
import type { HostContext } from "../host/host-context.ts";
import type { ProtocolLoop } from "../host/protocol-loop.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../host/service.ts";
import { ReplicatedValue } from "../peer-status/replicated-value.ts";
import type { ReadinessCheck, Verdicts } from "./readiness-check.ts";
import { fitIntoNotice } from "./verdict.ts";

interface Dependencies extends Pick<HostContext, "home" | "clock" | "network" | "policy"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
}

/** Between two checks of guests with an obstacle, and of all guests. `perGuestMs` bounds the CPU time in large fleets. */
export const checkPeriods = { blockedMs: 5_000, allMs: 30_000, perGuestMs: 120 };
/** Records arrive by the hundred, and each check costs a child process. */
const batchMs = 100;

/** Keeps checking the guests that this host may receive, and gives its own and its peers' results to the protocol. */
export class Readiness implements Service {
  readonly handlers: NoticeHandlers;
  readonly #deps: Dependencies;
  readonly #check: Pick<ReadinessCheck, "applies" | "run">;
  readonly #replicated: ReplicatedValue<"readiness">;
  readonly #requested = new Set<GuestId>();
  readonly #checking = new Set<GuestId>();
  /** The hypervisor did not answer, so their last result stands. */
  readonly #unanswered = new Set<GuestId>();
  readonly #obstacles = new Map<GuestId, StartObstacle>();
  readonly #reporting = new Set<HostId>();
  #guests: ReadonlySet<GuestId> = new Set();
  #notice: NoticeOf<"readiness"> = { kind: "readiness", obstacles: [] };
  #checkedMs = { waiting: 0, blocked: 0, all: 0 };
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(dependencies: Dependencies, check: Pick<ReadinessCheck, "applies" | "run">) {
    this.#deps = dependencies;
    this.#check = check;
    this.#replicated = new ReplicatedValue(dependencies, "readiness", () => this.#notice);
    this.handlers = {
      readiness: (from, notice) => {
        this.#replicated.handlers.readiness?.(from, notice);
        this.#reporting.add(from);
        this.#feed(from, notice.obstacles);
      },
    };
  }

  /** By host, this one included. Hosts of older releases are missing. */
  reports(): ReadonlyMap<HostId, { readonly obstacles: readonly StartObstacle[] }> {
    return this.#replicated.values();
  }

  obstacleOn(host: HostId, guest: GuestId): StartObstacle | undefined {
    if (host === this.#deps.home.self) return this.#obstacles.get(guest);
    return this.#replicated.of(host)?.value.obstacles.find((each) => each.guest === guest);
  }

  /** Must run before the protocol learns of the guests, so that none is claimed before its first check. */
  onGuestsChanged(): void {
    const { policy, home, clock } = this.#deps;
    const candidates = [...policy.guests.values()].filter(({ guest, classMatch, wanted }) => {
      const promise = policy.promises.get(guest);
      return (
        home.hypervisor && classMatch && wanted !== "down" && promise !== undefined && this.#check.applies(promise)
      );
    });
    const before = this.#guests;
    this.#guests = new Set(candidates.map(({ guest }) => guest));
    const [added, removed] = [without(this.#guests, before), without(before, this.#guests)];
    if (added.length + removed.length === 0) return;
    if (before.size === 0) this.#checkedMs.all = clock.now().bootMs;
    for (const guest of removed) this.#obstacles.delete(guest);
    for (const guest of added) this.#obstacles.set(guest, { guest, why: "not checked yet", kind: "unchecked" });
    this.#publish();
    this.request(added, 0);
  }

  /** @param guests @default all */
  request(guests: Iterable<GuestId> = this.#guests, delayMs = batchMs): void {
    for (const guest of guests) if (this.#guests.has(guest)) this.#requested.add(guest);
    if (this.#requested.size === 0 || this.#isStopped) return;
    if (delayMs === 0) clearTimeout(this.#timer);
    if (delayMs === 0 || this.#timer === undefined) this.#timer = setTimeout(() => this.#run(), delayMs);
  }

  /** Its guests may fail over in a few seconds, which should not rest on old results. */
  onPeerDown(host: HostId): void {
    const { ownership } = this.#deps;
    this.request([...this.#guests].filter((guest) => ownership.guest(guest)?.claim?.owner === host));
  }

  tick(): void {
    if (this.#guests.size === 0) return;
    const { bootMs } = this.#deps.clock.now();
    const { blockedMs, allMs, perGuestMs } = checkPeriods;
    const isDue = (which: "waiting" | "blocked" | "all", leastMs: number, guests: number) => {
      if (bootMs - this.#checkedMs[which] < Math.max(leastMs, guests * perGuestMs)) return false;
      this.#checkedMs[which] = bootMs;
      return true;
    };
    if (isDue("all", allMs, this.#guests.size)) {
      this.#checkedMs.blocked = bootMs;
      this.request();
    }
    if (isDue("blocked", blockedMs, this.#obstacles.size)) this.request(this.#obstacles.keys());
    if (isDue("waiting", blockedMs, 0)) this.request([...this.#unanswered, ...this.#waiting()]);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** The peer may have been downgraded. One that still reports keeps its last result in the protocol until its next arrives. */
  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
    const peer = this.#deps.network.members().find(({ member }) => member.hostId === host);
    if (peer?.features.includes("readiness") !== true && this.#reporting.delete(host)) this.#feed(host, []);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
    for (const host of without(this.#reporting, members)) {
      this.#reporting.delete(host);
      this.#feed(host, []);
    }
  }

  /** Guests with an obstacle that may be off because of it. */
  #waiting(): GuestId[] {
    const { network, ownership } = this.#deps;
    if (this.#obstacles.size === 0) return [];
    const up = new Set(network.members().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : [])));
    return [...this.#obstacles.keys()].filter((guest) => !up.has(ownership.guest(guest)?.claim?.owner ?? ""));
  }

  #run(): void {
    this.#timer = undefined;
    // A guest whose check is under way stays requested: that check may have begun before the change.
    const guests = without(this.#requested, this.#checking);
    for (const guest of guests) {
      this.#requested.delete(guest);
      this.#checking.add(guest);
    }
    if (guests.length > 0) void this.#check.run(guests, (checked, verdicts) => this.#onChecked(checked, verdicts));
  }

  #onChecked(guests: readonly GuestId[], verdicts: Verdicts): void {
    let hasChanged = false;
    for (const guest of guests) {
      this.#checking.delete(guest);
      this.#unanswered.delete(guest);
      if (!this.#guests.has(guest)) continue;
      if (!verdicts.has(guest)) {
        this.#unanswered.add(guest);
        continue;
      }
      const [before, obstacle] = [this.#obstacles.get(guest), verdicts.get(guest)];
      hasChanged ||= before?.why !== obstacle?.why || before?.kind !== obstacle?.kind;
      if (obstacle === undefined) this.#obstacles.delete(guest);
      else this.#obstacles.set(guest, obstacle);
    }
    if (hasChanged && !this.#isStopped) this.#publish();
    this.request([]);
  }

  #publish(): void {
    const obstacles = [...this.#obstacles.values()];
    this.#notice = { kind: "readiness", obstacles: fitIntoNotice(obstacles) };
    this.#replicated.publish();
    this.#feed(this.#deps.home.self, obstacles);
  }

  #feed(host: HostId, obstacles: readonly StartObstacle[]): void {
    this.#deps.protocol.handle({ kind: "readiness", host, obstacles });
  }
}

function without(names: ReadonlySet<string>, others: ReadonlySet<string>): string[] {
  return [...names].filter((name) => !others.has(name));
}
