import type { HostId } from "@berth/claims";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { Service } from "../core/service.ts";

export class ServiceGroup {
  readonly #services: readonly Service[];
  readonly #timers: WallTicks[] = [];
  #isStopped = false;

  constructor(services: readonly Service[]) {
    this.#services = services;
  }

  async start(): Promise<void> {
    for (const service of this.#services) if (!this.#isStopped) await service.start?.();
    if (this.#isStopped) return;
    const ticking = this.#services.filter((service) => service.tick !== undefined);
    for (const [periodMs, services] of Map.groupBy(ticking, ({ tickMs = 1_000 }) => tickMs)) {
      const tick = () => {
        for (const service of services) service.tick?.();
      };
      this.#timers.push(new WallTicks(periodMs, tick));
    }
  }

  async stop(timeoutMs: number): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.stop();
    await settledWithin(timeoutMs, ...this.#services.map(async (service) => service.stop?.()));
  }

  onPeerUp(host: HostId): void {
    for (const service of this.#services) service.onPeerUp?.(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    for (const service of this.#services) service.onMembersChanged?.(members);
  }

  onNotice(from: HostId, notice: AgentNotice): void {
    for (const { handlers } of this.#services) handlers?.[notice.kind]?.(from, notice as never);
  }
}
