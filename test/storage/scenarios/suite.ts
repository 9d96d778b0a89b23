import { afterAll, describe, it } from "vitest";
import { blackout, diagnose, liveMigration, partition, pathLoss, powerCut } from "./scenarios.ts";
import type { Storage, Testbed } from "./testbed.ts";

export type Scenario = (bed: Testbed) => Promise<void>;

/** All scenarios share one testbed. `more` has those specific to this storage, by title. */
export function describeFailover(storage: Storage, more: Readonly<Record<string, Scenario>> = {}): void {
  const { onPathLoss } = storage;
  const scenarios: Record<string, Scenario> = {
    "fails over after a power cut, and the host returns": powerCut,
    "fails over from an isolated host, and the host returns": partition,
    ...(onPathLoss && { [`${onPathLoss} when its host loses the storage path`]: (bed) => pathLoss(bed, onPathLoss) }),
    ...(onPathLoss === "moves" && { "gets no late write from a host that loses peers and storage": blackout }),
    // The destination is the host that has just failed, so this also checks that it has its storage back.
    "migrates live": liveMigration,
    ...more,
  };

  describe(`a guest on ${storage.name}`, { timeout: 600_000 }, () => {
    let bed: Testbed | undefined;
    const stop = async () => {
      await bed?.[Symbol.asyncDispose]();
      bed = undefined;
    };
    afterAll(stop);

    it.each(Object.entries(scenarios))("%s", async (_title, scenario) => {
      bed ??= await storage.start({ hasPins: true });
      try {
        await scenario(bed);
      } catch (error) {
        console.error(`${error}\n${await diagnose(bed)}`);
        // The next scenario gets a new fleet.
        await stop();
        throw error;
      }
    });
  });
}
