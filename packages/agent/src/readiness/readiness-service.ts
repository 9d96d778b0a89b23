import type { GuestId, HostId, StartObstacle } from "@berth/claims";
import { maxNoticeLength } from "@berth/p2p/agent-notice";
import { Readiness, type ReadinessPorts } from "@berth/records/readiness/readiness";
import type { ReadinessCheck } from "@berth/records/readiness/readiness-check";
import type { HostContext } from "../core/host-context.ts";
import type { ProtocolLoop } from "../core/protocol-loop.ts";
import { ReplicatedValue } from "../core/replicated-value.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../core/service.ts";
import { realTimers } from "../core/tasks.ts";
import type { HostRequirements } from "./host-requirements.ts";

interface Dependencies extends Pick<HostContext, "home" | "clock" | "network" | "policy" | "domains"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly startCheck: ReadinessPorts["startCheck"];
  readonly requirements: Pick<HostRequirements, "applies">;
}

/** Connects the readiness machine to policy and to the other hosts. */
export class ReadinessService implements Service {
  readonly readiness: Readiness;
  readonly handlers: NoticeHandlers;
  readonly #deps: Dependencies;
  readonly #replicated: ReplicatedValue<"readiness">;
  #notice: NoticeOf<"readiness"> = { kind: "readiness", obstacles: [] };

  constructor(dependencies: Dependencies, check: Pick<ReadinessCheck, "run">) {
    const { home, clock, network, domains, ownership, protocol, startCheck } = dependencies;
    this.#deps = dependencies;
    this.#replicated = new ReplicatedValue(dependencies, "readiness", () => this.#notice);
    this.readiness = new Readiness({
      self: home.self,
      check,
      startCheck,
      nowMs: () => clock.now().bootMs,
      after: realTimers.after,
      guest: (guest) => ownership.guest(guest),
      handle: (event) => protocol.handle(event),
      candidates: () => this.#candidates(),
      activeGuests: () => domains.activeGuests(),
      connectedPeers: () =>
        new Set(network.liveness().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : []))),
      maxNoticeLength,
      publish: (obstacles) => {
        this.#notice = { kind: "readiness", obstacles };
        this.#replicated.publish();
      },
    });
    this.handlers = {
      readiness: (from, notice) => {
        this.#replicated.handlers.readiness?.(from, notice);
        this.readiness.onReport(from, notice.obstacles);
      },
    };
  }

  /** Returns the obstacles by host, including this one. Hosts that have not reported are absent. */
  reports(): ReadonlyMap<HostId, { readonly obstacles: readonly StartObstacle[] }> {
    return this.#replicated.values();
  }

  tick(): void {
    this.readiness.tick();
  }

  stop(): void {
    this.readiness.stop();
  }

  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
    this.readiness.onMembersChanged(members);
  }

  #candidates(): GuestId[] {
    const { policy, home, requirements } = this.#deps;
    return [...policy.guests.values()].flatMap(({ guest, classMatch, wanted }) => {
      const promise = policy.promises.get(guest);
      const mayReceive = home.hypervisor && classMatch && wanted !== "down";
      return mayReceive && promise !== undefined && requirements.applies(promise) ? [guest] : [];
    });
  }
}
