import { it } from "vitest";
import { lvmPool } from "./scenarios/lab-storages.ts";
import { diagnose, liveMigration, settle, timeFailover } from "./scenarios/scenarios.ts";

it("a guest on an inactive volume of a logical pool starts, migrates and fails over", {
  timeout: 600_000,
}, async () => {
  await using bed = await lvmPool.start();
  try {
    await liveMigration(bed);
    await timeFailover(bed, await settle(bed));
  } catch (error) {
    console.error(await diagnose(bed));
    throw error;
  }
});
