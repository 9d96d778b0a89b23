// @module-tag exclusive
import { expect } from "vitest";
import { nfs3, nfs4, nfs4Fenced } from "./scenarios/lab-storages.ts";
import { settle, timeFailover } from "./scenarios/scenarios.ts";
import { describeFailover } from "./scenarios/suite.ts";

describeFailover(nfs3);
describeFailover(nfs4);
describeFailover(nfs4Fenced, {
  // The other scenarios also pass if the fence fails, because the locks expire with the NFS lease.
  "has the locks of a dead host released by the fence": async (bed) => {
    const releases = () => Object.values(bed.logs()).join().split("its NFS locks are released").length;
    const owner = await settle(bed);
    const before = releases();
    await timeFailover(bed, owner);
    await expect.poll(releases).toBeGreaterThan(before);
  },
});
