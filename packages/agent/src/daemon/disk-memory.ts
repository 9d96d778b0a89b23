import type { HostId, Note } from "@berth/claims";
import type { StorePosition } from "@berth/p2p/agent-notice";

/**
 * What other hosts' disks were last known to hold. A host cannot see from inside that its disk was set back to an older copy, such as a
 * backup or a snapshot; the others can, for it comes with fewer commits than it had.
 */
export class DiskMemory {
  readonly #newest = new Map<HostId, StorePosition>();
  readonly #setBack = new Set<HostId>();

  /** A host says where its store stands. @returns an alarm when that is less than it was */
  heard(host: HostId, mark: StorePosition): Note | undefined {
    const known = this.#newest.get(host);
    if (known?.id !== mark.id) {
      // A store that was founded anew remembers nothing, and no vote of the old one counts.
      this.#newest.set(host, mark);
      this.#setBack.delete(host);
      return undefined;
    }
    if (mark.commit >= known.commit) {
      this.#newest.set(host, mark);
      return undefined;
    }
    const isNews = !this.#setBack.has(host);
    this.#setBack.add(host);
    return isNews ? { level: "alarm", code: "DISK_SET_BACK", host, text: setBackText(host) } : undefined;
  }

  /** The furthest that a host's store was seen to come. */
  newest(host: HostId): StorePosition | undefined {
    return this.#newest.get(host);
  }

  /** A sentence for each host whose disk was set back and has not been founded anew since. */
  get troubles(): readonly string[] {
    return [...this.#setBack].map(setBackText);
  }

  /** It was another machine that spoke in this host's name. */
  clear(host: HostId): void {
    this.#setBack.delete(host);
  }

  retain(members: ReadonlySet<HostId>): void {
    for (const host of this.#newest.keys()) {
      if (members.has(host)) continue;
      this.#newest.delete(host);
      this.#setBack.delete(host);
    }
  }
}

function setBackText(host: HostId): string {
  return (
    `${host} has an older copy of its disk than it had, from a backup, a snapshot or another machine's image. What it promised as a voter since ` +
    "is lost, so that copy must not vote: stop its agent, move the folder `store` in its state folder away, and start it again"
  );
}
