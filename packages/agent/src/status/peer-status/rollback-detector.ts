import type { HostId } from "@berth/claims";
import { fleetPaths } from "@berth/fleet/membership/fleet-files";
import type { RecordStore } from "@berth/fleet/store/record-store";
import { markRolledBack } from "@berth/fleet/store/rollback-guard";
import type { StorePosition } from "@berth/p2p/agent-notice";
import type { HostContext } from "../../core/host-context.ts";
import { type NoticeHandlers, retainMembers, type Service } from "../../core/service.ts";
import { clonedHosts } from "../health/host-problems.ts";

interface Dependencies extends Pick<HostContext, "home" | "network" | "eventLog" | "events"> {
  readonly store: Pick<RecordStore, "diskId" | "commit">;
}

/**
 * Detects a store that was restored from a backup or snapshot. The host cannot see that itself, but its peers can,
 * because it reports a lower commit index than before. They notify the host, and its agent exits.
 */
export class RollbackDetector implements Service {
  readonly handlers: NoticeHandlers = {
    troubles: (from, { disk }) => this.#compare(from, disk),
    "set-back": (from, { disk }) => this.#checkOwnStore(from, disk),
  };
  readonly #deps: Dependencies;
  readonly #peers = new Map<HostId, { newest: StorePosition; isRolledBack: boolean }>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  get problems(): readonly string[] {
    return [...this.#peers].flatMap(([host, { isRolledBack }]) => (isRolledBack ? [rollbackText(host)] : []));
  }

  tick(): void {
    // For a cloned host, the lower index came from the clone and does not indicate a rollback.
    for (const { host } of clonedHosts(this.#deps.network.liveness())) {
      const peer = this.#peers.get(host);
      if (peer !== undefined) peer.isRolledBack = false;
    }
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#peers, members);
  }

  #compare(host: HostId, reported: StorePosition): void {
    const peer = this.#peers.get(host);
    // A store with a new id is a new voter, so the old store's votes do not count and there is nothing to compare.
    if (peer?.newest.id !== reported.id) this.#peers.set(host, { newest: reported, isRolledBack: false });
    else if (reported.commit >= peer.newest.commit) peer.newest = reported;
    else {
      if (!peer.isRolledBack)
        this.#deps.eventLog.write({ level: "alarm", code: "DISK_SET_BACK", host, text: rollbackText(host) });
      peer.isRolledBack = true;
      this.#deps.network.sendNotice(host, { kind: "set-back", disk: peer.newest });
    }
  }

  #checkOwnStore(peer: HostId, seen: StorePosition): void {
    const { store, home, events } = this.#deps;
    if (seen.id !== store.diskId || seen.commit <= store.commit) return;
    const why = `it is at commit ${store.commit}, and ${peer} has seen it at ${seen.commit}`;
    events.emit("fatal", markRolledBack(fleetPaths(home.stateDir).store, why));
  }
}

function rollbackText(host: HostId): string {
  return (
    `${host} was rolled back by a backup, a snapshot or another machine's image. It has lost ` +
    "votes and must not vote again: stop its agent, move `store` out of its state directory, and start it again"
  );
}
