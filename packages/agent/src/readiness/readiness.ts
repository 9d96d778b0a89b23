import type { GuestId, HostId, StartObstacle } from "@berth/claims";
import { isActive } from "@berth/model";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { HostContext } from "../core/host-context.ts";
import type { ProtocolLoop } from "../core/protocol-loop.ts";
import { ReplicatedValue } from "../core/replicated-value.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../core/service.ts";
import type { ReadinessCheck, Verdicts } from "./readiness-check.ts";
import { fitIntoNotice } from "./verdict.ts";

interface Dependencies extends Pick<HostContext, "home" | "clock" | "network" | "policy" | "domains"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
}

/** Check interval for guests whose obstacle is new or keeps them off. */
const urgentMs = 5_000;
const newForMs = 60_000;
/** Check interval for all other guests. Each check costs child processes, so larger sets are checked less often. */
const routineMs = (guests: number) => Math.max(30_000, 400 * guests);
/** Delay for batching requests: state records arrive by the hundred, and each check costs a child process. */
const batchMs = 100;
const refreshMs = 2_000;

/** Periodically checks the guests that this host may receive, and passes all hosts' results to the protocol. */
export class Readiness implements Service {
  readonly handlers: NoticeHandlers;
  readonly #deps: Dependencies;
  readonly #check: Pick<ReadinessCheck, "applies" | "run">;
  readonly #replicated: ReplicatedValue<"readiness">;
  readonly #requested = new Set<GuestId>();
  readonly #checking = new Set<GuestId>();
  /** Guests that could not be checked because the hypervisor did not respond. Their last result stays valid. */
  readonly #unchecked = new Set<GuestId>();
  readonly #obstacles = new Map<GuestId, StartObstacle>();
  #storeObstacles: ReadonlyMap<GuestId, StartObstacle> = new Map();
  readonly #changedMs = new Map<GuestId, number>();
  readonly #peers = new Map<HostId, readonly StartObstacle[]>();
  #guests: ReadonlySet<GuestId> = new Set();
  readonly #active = new Set<GuestId>();
  #notice: NoticeOf<"readiness"> = { kind: "readiness", obstacles: [] };
  #checkedMs = { urgent: 0, blocked: 0, all: 0 };
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(dependencies: Dependencies, check: Pick<ReadinessCheck, "applies" | "run">) {
    this.#deps = dependencies;
    this.#check = check;
    this.#replicated = new ReplicatedValue(dependencies, "readiness", () => this.#notice);
    this.handlers = {
      readiness: (from, notice) => {
        this.#replicated.handlers.readiness?.(from, notice);
        this.#peers.set(from, notice.obstacles);
        this.#feed(from, notice.obstacles);
      },
    };
  }

  /** Returns the obstacles by host, including this one. Hosts on older releases are absent. */
  reports(): ReadonlyMap<HostId, { readonly obstacles: readonly StartObstacle[] }> {
    return this.#replicated.values();
  }

  obstacleOn(host: HostId, guest: GuestId): StartObstacle | undefined {
    if (host === this.#deps.home.self) return this.#ownObstacle(guest);
    return this.#peers.get(host)?.find((each) => each.guest === guest);
  }

  /** Whether the host has sent a readiness report. Older releases never do. */
  hasReported(host: HostId): boolean {
    return this.#peers.has(host);
  }

  /** Checks a guest now and publishes the result. Stops waiting if the guest's storage hangs. */
  async refresh(guest: GuestId): Promise<void> {
    if (!this.#guests.has(guest)) return;
    const checked = this.#check.run([guest], (_, verdicts) => this.#applyVerdicts(verdicts));
    await settledWithin(refreshMs, checked);
  }

  /** Must run before the protocol learns of new guests, so that none is claimed before its first check. */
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
    for (const guest of removed) {
      this.#obstacles.delete(guest);
      this.#changedMs.delete(guest);
    }
    for (const guest of added) this.#obstacles.set(guest, { guest, why: "not checked yet", kind: "unchecked" });
    this.#publish();
    this.request(added, 0);
  }

  request(guests: Iterable<GuestId> = this.#guests, delayMs = batchMs): void {
    for (const guest of guests) if (this.#guests.has(guest)) this.#requested.add(guest);
    if (this.#requested.size === 0 || this.#isStopped) return;
    if (delayMs === 0) clearTimeout(this.#timer);
    if (delayMs === 0 || this.#timer === undefined) this.#timer = setTimeout(() => this.checkRequested(), delayMs);
  }

  /** Storage probes notice lost storage sooner than the checks do, and cover storage that the checks cannot see. */
  onStoreObstacles(obstacles: readonly StartObstacle[]): void {
    const before = this.#storeObstacles;
    this.#storeObstacles = new Map(obstacles.map((each) => [each.guest, each]));
    this.request(without(before.keys(), new Set(this.#storeObstacles.keys())));
    if (!this.#isStopped) this.#publish();
  }

  /** Rechecks the peer's guests, which may fail over within seconds and should not be placed on old results. */
  onPeerDown(host: HostId): void {
    const { ownership } = this.#deps;
    this.request([...this.#guests].filter((guest) => ownership.guest(guest)?.claim?.owner === host));
  }

  tick(): void {
    if (this.#guests.size === 0) return;
    const { bootMs } = this.#deps.clock.now();
    const isDue = (which: "urgent" | "blocked" | "all", periodMs: number) => {
      if (bootMs - this.#checkedMs[which] < periodMs) return false;
      this.#checkedMs[which] = bootMs;
      return true;
    };
    this.request(this.#startedOrStopped());
    if (isDue("all", routineMs(this.#guests.size))) {
      this.#checkedMs.blocked = bootMs;
      this.request();
    }
    if (isDue("blocked", routineMs(this.#obstacles.size))) this.request(this.#obstacles.keys());
    if (isDue("urgent", urgentMs)) this.request([...this.#unchecked, ...this.#urgent(bootMs)]);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** A peer's last result stays valid, unless the peer was downgraded to a release that reports no obstacles. */
  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
    const peer = this.#deps.network.members().find(({ member }) => member.hostId === host);
    if (peer?.features.includes("readiness") !== true && this.#peers.delete(host)) this.#feed(host, []);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
    for (const host of without(this.#peers.keys(), members)) {
      this.#peers.delete(host);
      this.#feed(host, []);
    }
  }

  /** A guest that started or stopped since the last call needs a new check: a running guest has no obstacle. */
  #startedOrStopped(): GuestId[] {
    const { byName } = this.#deps.domains;
    const isUp = (guest: GuestId) => isActive(byName.get(guest)?.state ?? "shutoff");
    const changed = [...this.#active].filter((guest) => !isUp(guest));
    for (const guest of changed) this.#active.delete(guest);
    for (const guest of byName.keys()) {
      if (this.#active.has(guest) || !isUp(guest)) continue;
      this.#active.add(guest);
      changed.push(guest);
    }
    return changed;
  }

  #urgent(nowMs: number): GuestId[] {
    const { network, ownership } = this.#deps;
    if (this.#obstacles.size === 0) return [];
    const up = new Set(network.members().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : [])));
    const isNew = (guest: GuestId) => nowMs - (this.#changedMs.get(guest) ?? 0) < newForMs;
    return [...this.#obstacles.keys()].filter(
      (guest) => isNew(guest) || !up.has(ownership.guest(guest)?.claim?.owner ?? ""),
    );
  }

  checkRequested(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    // A guest whose check is in progress stays requested, because that check may have begun before the change.
    const guests = without(this.#requested, this.#checking);
    for (const guest of guests) {
      this.#requested.delete(guest);
      this.#checking.add(guest);
    }
    if (guests.length > 0) void this.#check.run(guests, (checked, verdicts) => this.#onChecked(checked, verdicts));
  }

  #onChecked(guests: readonly GuestId[], verdicts: Verdicts): void {
    for (const guest of guests) {
      this.#checking.delete(guest);
      if (verdicts.has(guest) || !this.#guests.has(guest)) this.#unchecked.delete(guest);
      else this.#unchecked.add(guest);
    }
    this.#applyVerdicts(verdicts);
    this.request([]);
  }

  #applyVerdicts(verdicts: Verdicts): void {
    let hasChanged = false;
    for (const [guest, obstacle] of verdicts) {
      if (!this.#guests.has(guest)) continue;
      const before = this.#obstacles.get(guest);
      if (before?.why === obstacle?.why && before?.kind === obstacle?.kind) continue;
      hasChanged = true;
      this.#changedMs.set(guest, this.#deps.clock.now().bootMs);
      if (obstacle === undefined) this.#obstacles.delete(guest);
      else this.#obstacles.set(guest, obstacle);
    }
    if (hasChanged && !this.#isStopped) this.#publish();
  }

  #ownObstacle(guest: GuestId): StartObstacle | undefined {
    const checked = this.#obstacles.get(guest);
    const isDecisive = checked !== undefined && (checked.kind === undefined || checked.kind === "unknown");
    return isDecisive || !this.#guests.has(guest) ? checked : (this.#storeObstacles.get(guest) ?? checked);
  }

  #publish(): void {
    const guests = new Set([...this.#obstacles.keys(), ...this.#storeObstacles.keys()]);
    const obstacles = [...guests].flatMap((guest) => this.#ownObstacle(guest) ?? []);
    this.#notice = { kind: "readiness", obstacles: fitIntoNotice(obstacles) };
    this.#replicated.publish();
    this.#feed(this.#deps.home.self, obstacles);
  }

  #feed(host: HostId, obstacles: readonly StartObstacle[]): void {
    this.#deps.protocol.handle({ kind: "readiness", host, obstacles });
  }
}

function without(names: Iterable<string>, others: ReadonlySet<string>): string[] {
  return [...names].filter((name) => !others.has(name));
}
