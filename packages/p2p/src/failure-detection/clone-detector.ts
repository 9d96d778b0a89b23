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
export interface AnnouncedRun {
  readonly life: number;
  /** The IP address that the hello came from. */
  readonly at: string;
}

export interface Clones {
  readonly kept: AnnouncedRun;
  readonly refused: AnnouncedRun;
}

/** `moved` means a new run at another address, so the previous address should be probed. */
export type HelloVerdict =
  | { readonly kind: "ordinary" }
  | { readonly kind: "moved"; readonly former: AnnouncedRun }
  | { readonly kind: "clones"; readonly clones: Clones };

const runsMax = 8;
/** How long a clone is reported after its last activity. */
const reportMs = 120_000;

export type ClonePredicate = (peerId: PeerId, address: Multiaddr) => boolean;

interface HostRuns {
  /** The host's agent runs, in order of first appearance. */
  runs: readonly AnnouncedRun[];
  current: AnnouncedRun;
  clones?: Clones;
  seenMs: number;
}

export class CloneDetector {
  readonly #known = new Map<HostId, HostRuns>();

  onHello(host: HostId, run: AnnouncedRun, isPreviousReachable: boolean, nowMs: number): HelloVerdict {
    const known = this.#known.get(host);
    if (known === undefined) {
      this.#known.set(host, { runs: [run], current: run, seenMs: nowMs });
      return { kind: "ordinary" };
    }
    const { current, runs } = known;
    known.current = run;
    if (current.life === run.life) return { kind: "ordinary" };
    if (!isPreviousReachable) delete known.clones;
    if (runs.some(({ life }) => life === run.life)) {
      if (!isPreviousReachable) return { kind: "ordinary" };
      const isFirst =
        runs.findIndex(({ life }) => life === run.life) < runs.findIndex(({ life }) => life === current.life);
      known.clones = isFirst ? { kept: run, refused: current } : { kept: current, refused: run };
      known.seenMs = nowMs;
      return { kind: "clones", clones: known.clones };
    }
    known.runs = [...runs, run].slice(-runsMax);
    // The agent of the accepted machine was restarted.
    if (known.clones?.kept.at === run.at) known.clones = { ...known.clones, kept: run };
    return current.at === run.at || !isPreviousReachable ? { kind: "ordinary" } : { kind: "moved", former: current };
  }

  /** `isReachable` is whether the first machine is reachable. */
  refuses(host: HostId, at: string, isReachable: boolean, nowMs: number): boolean {
    const known = this.#known.get(host);
    if (known?.clones === undefined || !isReachable) return false;
    const { kept, refused } = known.clones;
    if (refused.at !== at || kept.at === at || known.current.at !== kept.at) return false;
    known.seenMs = nowMs;
    return true;
  }

  clonesOf(host: HostId, nowMs: number): Clones | undefined {
    const known = this.#known.get(host);
    return known !== undefined && nowMs - known.seenMs < reportMs ? known.clones : undefined;
  }
}
