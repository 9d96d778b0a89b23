/**
 * Two machines with one key: a host that was restored from another one's image or backup, beside the one that it is a copy of.
 *
 * Each run of an agent greets with a number of its own. One that was replaced by another run never greets again, unless both run. So a number
 * that comes back tells of two. The one that was there first is kept; the other is not let in as long as the first is heard.
 */
import type { HostId } from "@berth/claims";
import type { PeerId } from "@libp2p/interface";
import type { Multiaddr } from "@multiformats/multiaddr";

/** One run of a host's agent, as it greeted. */
export interface Greeting {
  readonly life: number;
  /** IP address that it came from. */
  readonly at: string;
}

/** Two runs of one host at the same time. */
export interface Clones {
  readonly kept: Greeting;
  readonly refused: Greeting;
}

/** What a greeting says. `moved`: another run, from another address; whether the former still runs is worth a question. */
export type GreetingVerdict =
  | { readonly kind: "ordinary" }
  | { readonly kind: "moved"; readonly former: Greeting }
  | { readonly kind: "clones"; readonly clones: Clones };

/** Runs that are remembered of one host. */
const runsMost = 8;
/** So long after the last sign of the second machine it is no longer told, ms. */
const toldMs = 120_000;

/** Whom the rules for connections ask: whether a connection is of a second machine with the key of a member that is heard. */
export type ClonePredicate = (peerId: PeerId, address: Multiaddr) => boolean;

interface Known {
  /** In the order in which they came for the first time. */
  runs: readonly Greeting[];
  current: Greeting;
  clones?: Clones;
  seenMs: number;
}

export class CloneDetector {
  readonly #known = new Map<HostId, Known>();

  /** @param isFormerHeard the run before was heard until just now: it is replaced, and not only gone */
  greeted(host: HostId, greeting: Greeting, isFormerHeard: boolean, nowMs: number): GreetingVerdict {
    const known = this.#known.get(host);
    if (known === undefined) {
      this.#known.set(host, { runs: [greeting], current: greeting, seenMs: nowMs });
      return { kind: "ordinary" };
    }
    const { current, runs } = known;
    known.current = greeting;
    if (current.life === greeting.life) return { kind: "ordinary" };
    if (!isFormerHeard) delete known.clones;
    if (runs.some(({ life }) => life === greeting.life)) {
      if (!isFormerHeard) return { kind: "ordinary" };
      const isFirst =
        runs.findIndex(({ life }) => life === greeting.life) < runs.findIndex(({ life }) => life === current.life);
      known.clones = isFirst ? { kept: greeting, refused: current } : { kept: current, refused: greeting };
      known.seenMs = nowMs;
      return { kind: "clones", clones: known.clones };
    }
    known.runs = [...runs, greeting].slice(-runsMost);
    // The kept machine's agent was started anew.
    if (known.clones?.kept.at === greeting.at) known.clones = { ...known.clones, kept: greeting };
    return current.at === greeting.at || !isFormerHeard ? { kind: "ordinary" } : { kind: "moved", former: current };
  }

  /** Whether a connection in this host's name is of the second machine. `isHeard`: the first one is heard. */
  refuses(host: HostId, at: string, isHeard: boolean, nowMs: number): boolean {
    const known = this.#known.get(host);
    if (known?.clones === undefined || !isHeard) return false;
    const { kept, refused } = known.clones;
    if (refused.at !== at || kept.at === at || known.current.at !== kept.at) return false;
    known.seenMs = nowMs;
    return true;
  }

  /** The two machines, while there are signs of both. */
  clonesOf(host: HostId, nowMs: number): Clones | undefined {
    const known = this.#known.get(host);
    return known !== undefined && nowMs - known.seenMs < toldMs ? known.clones : undefined;
  }
}
