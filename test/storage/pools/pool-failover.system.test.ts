/**
 * One short scenario on DRBD, whose whole contract takes too long for CI.
 * @module-tag exclusive
 */
import { expect, it } from "vitest";
import { diagnose, nextWrite, otherThan, settle, timeFailover } from "../scenarios/scenarios.ts";
import { drbdPool } from "./drbd-pool.ts";
import { documented } from "./manual.ts";

const timeout = 900_000;

it("a running guest moves into a pool on DRBD, and loses no acknowledged write in a power cut", {
  timeout,
}, async () => {
  const kind = drbdPool(1);
  await using bed = await kind.start();
  try {
    await nextWrite(bed);
    await bed.sh("h1", "berth policy push /etc/berth/policy --yes --wait");
    expect(await bed.sh("h1", `${documented(kind.type).add[0]?.command} 2>&1`)).toContain("ready on h1, h2");
    await bed.sh("h1", "berth set db --pool main");
    const owner = await settle(bed);
    await timeFailover(bed, owner);
    expect(await bed.sh(otherThan(owner), "virsh domblklist db")).toContain("-moved");
  } catch (error) {
    console.error(await diagnose(bed));
    throw error;
  }
});
