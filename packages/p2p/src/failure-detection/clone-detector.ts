/**
 * Detects two machines with the same key, such as a host restored from an image while the original still runs.
 *
 * Each agent run has its own number in its hello. A replaced run never sends another hello, so a number that reappears
 * means that there are two machines. The first is kept, and the second is refused while the first is reachable.
 */
import type { HostId } from "@berth/claims";
import type { PeerId } from "@libp2p/interface";
import type { Multiaddr } from "@multiformats/multiaddr";

/** One run of a host's agent, as announced in its hello. `life` is the number of the agent run. */
export interface Greeting {
  readonly life: number;
  /** The IP address that the hello came from. */
  readonly at: string;
}

/** Two concurrent agent runs with the same host key. */
export interface Clones {
  readonly kept: Greeting;
  readonly refused: Greeting;
}

/**
 * The conclusion from a hello. `moved` means a new run at another address, so the previous address should be probed.
 */
export type GreetingVerdict =
  | { readonly kind: "ordinary" }
  | { readonly kind: "moved"; readonly former: Greeting }
  | { readonly kind: "clones"; readonly clones: Clones };

/** Number of agent runs remembered per host. */
const runsMax = 8;
/** How long a clone is reported after its last activity. */
const toldMs = 120_000;

/** Whether a connection comes from a second machine with the key of a reachable member. */
export type ClonePredicate = (peerId: PeerId, address: Multiaddr) => boolean;

interface Known {
  /** The host's agent runs, in order of first appearance. */
  runs: readonly Greeting[];
  current: Greeting;
  clones?: Clones;
  seenMs: number;
}

export class CloneDetector {
  readonly #known = new Map<HostId, Known>();

  /**
   * Records a hello and classifies it.
   *
   * @param isPreviousReachable whether the previous run was reachable until this hello
   */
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
    known.runs = [...runs, greeting].slice(-runsMax);
    // The agent of the accepted machine was restarted.
    if (known.clones?.kept.at === greeting.at) known.clones = { ...known.clones, kept: greeting };
    return current.at === greeting.at || !isFormerHeard ? { kind: "ordinary" } : { kind: "moved", former: current };
  }

  /**
   * Whether a connection with this host's key comes from the clone. `isReachable` is whether the first machine is
   * reachable.
   */
  refuses(host: HostId, at: string, isHeard: boolean, nowMs: number): boolean {
    const known = this.#known.get(host);
    if (known?.clones === undefined || !isHeard) return false;
    const { kept, refused } = known.clones;
    if (refused.at !== at || kept.at === at || known.current.at !== kept.at) return false;
    known.seenMs = nowMs;
    return true;
  }

  /** Returns the two machines that share the host's key, if the clone was active recently. */
  clonesOf(host: HostId, nowMs: number): Clones | undefined {
    const known = this.#known.get(host);
    return known !== undefined && nowMs - known.seenMs < toldMs ? known.clones : undefined;
  }
}
