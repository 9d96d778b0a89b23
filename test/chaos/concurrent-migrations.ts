import type { Fleet } from "../support/fleet/fleet.ts";
import { agentOf } from "../support/fleet/moving-fleet.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { executingOn } from "../support/fleet/run-record.ts";
import type { EpisodeInit } from "./episode-plan.ts";
import { SeededChoice } from "./seeded-choice.ts";

/** Resolves when the faults are over and the last migration has ended. */
export async function whileGuestsMove(
  fleet: Fleet,
  faults: Promise<unknown>,
  { seed, number, boundMs }: EpisodeInit,
  note: (text: string) => void,
): Promise<void> {
  const over = new AbortController();
  // Use a separate random stream, so that an episode has the same faults with and without migrations.
  await Promise.all([
    requestMoves(fleet, new SeededChoice(seed + 1, number), over.signal, note),
    faults.finally(() => over.abort()),
  ]);
  await movesEnded(fleet, boundMs);
}

/** The bandwidth of the migrations varies, so that faults hit every phase. */
async function requestMoves(
  fleet: Fleet,
  choice: SeededChoice,
  over: AbortSignal,
  note: (text: string) => void,
): Promise<void> {
  for (; !over.aborted; await fleet.pass(choice.between(300, 2_000))) {
    const guest = choice.of(fleet.guests);
    const [from] = executingOn(await fleet.recorder.look(nowMs()), guest);
    const to = choice.of(fleet.hosts.filter(({ name }) => name !== from)).name;
    const tuning = { bandwidth: choice.of([0, 2, 8]) };
    if (from === undefined || !fleet.host(from).isAwake) continue;
    // Not awaited, because a fault may stop this agent at any time.
    agentOf(fleet.host(from))
      .move(from, "start", { moves: [{ guest, to, boots: false }], tuning, operator: "chaos" })
      .then(
        () => note(`migration of ${guest} from ${from} to ${to} requested`),
        (error: Error) => note(`migration request for ${guest} failed: ${error.message}`),
      );
  }
}

async function movesEnded(fleet: Fleet, withinMs: number): Promise<void> {
  const isQuiet = async () => {
    const snapshots = await Promise.all(fleet.hosts.map((host) => host.snapshot().catch(() => undefined)));
    return snapshots.every((each) =>
      each?.claims.guests.every(({ phase }) => phase !== "moving" && phase !== "arriving"),
    );
  };
  await fleet.until("no migration is in progress", isQuiet, { withinMs, sinceMs: nowMs(), everyMs: 250 });
}
