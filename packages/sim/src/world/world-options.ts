import type { Message, Profile } from "@berth/claims";
import type { Notice } from "../data/notice.ts";
import type { Builds, LoopFlaws } from "../host/builds.ts";
import type { SimulationLog } from "../time/simulation-log.ts";

export interface WorldOptions {
  readonly builds?: Builds;
  readonly log?: SimulationLog;
  /** Overrides the timing profile. Used by mutants and measurements. */
  readonly profile?: Profile;
  readonly loop?: LoopFlaws;
  /** For a mutant: a wiped voter's disk gets its old voter id again. */
  readonly wipedVoterKeepsName?: boolean;
  /** Makes every libvirt call take exactly its measured time, such as 0.4 s for a guest start. */
  readonly steadyHypervisors?: boolean;
  /** Messages for which this returns true are counted but not delivered. Used to measure large fleets. */
  readonly dropped?: (message: Message) => boolean;
  /** Observes what is sent to each node. */
  readonly onMessage?: (to: number, message: Message) => void;
  readonly onNotice?: (to: number, notice: Notice) => void;
  /** Observes what becomes durable on each node. */
  readonly onWritten?: (node: number, key: string) => void;
  /** Start time of each machine, by node number. @default all within half a second */
  readonly startsMs?: readonly number[];
  /** Limits each host's policy to the guests whose class matches it. Used to measure large fleets. */
  readonly ownGuestsOnly?: boolean;
  /** For a test: hosts where a promise's class guard is false do not know the guest. */
  readonly guardedIsUnknown?: boolean;
}
