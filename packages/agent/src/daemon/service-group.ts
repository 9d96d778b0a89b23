import type { HostId } from "@berth/claims";
import type { NoticeChannel } from "@berth/p2p/agent-notice";
import type { PeerNetwork } from "@berth/p2p/peer-network";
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

  /** Without `timeoutMs`, waits until every service has stopped. */
  async stop(timeoutMs?: number): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.stop();
    const stopping = this.#services.map(async (service) => service.stop?.());
    await (timeoutMs === undefined ? Promise.all(stopping) : settledWithin(timeoutMs, ...stopping));
  }

  /** Delivers notices and new connections to the services, until the returned function is called. */
  listen(network: Pick<NoticeChannel, "onNotice"> & Pick<PeerNetwork, "onPeerUp">): () => void {
    const offNotice = network.onNotice((from, notice) => {
      for (const { handlers } of this.#services) handlers?.[notice.kind]?.(from, notice as never);
    });
    const offPeerUp = network.onPeerUp(({ host, isSameLink }) => {
      if (!isSameLink) for (const service of this.#services) service.onPeerUp?.(host);
    });
    return () => {
      offNotice();
      offPeerUp();
    };
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    for (const service of this.#services) service.onMembersChanged?.(members);
  }
}
