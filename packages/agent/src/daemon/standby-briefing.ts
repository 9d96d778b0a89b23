import type { StandbyLink } from "@berth/dead-man/standby/standby-link";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";

interface Dependencies extends Pick<HostContext, "policy"> {
  readonly standby: StandbyLink;
  readonly records: Pick<StateRecordStore, "guests" | "get">;
}

/** Tells the standby what it needs to observe the guests, because it reads neither policy nor state records. */
export class StandbyBriefing implements Service {
  readonly tickMs = 5_000;
  readonly #deps: Dependencies;
  #published = "";

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  start(): void {
    this.tick();
  }

  tick(): void {
    const { policy, records, standby } = this.#deps;
    standby.retryWrites();
    const remote = [...policy.promises.keys()].filter((guest) => policy.isManaged(guest));
    const replicas = records.guests.flatMap(
      (guest) => records.get(guest)?.replicas?.map(({ resource }) => ({ guest, resource })) ?? [],
    );
    const text = JSON.stringify([remote, replicas]);
    // Without a policy the charter keeps the previous run's guests, so their description must stay too.
    if (text === this.#published || policy.promises.size === 0) return;
    this.#published = text;
    standby.publish("guests", { remote, replicas });
  }
}
