import { lvm } from "./scenarios/lab-storages.ts";
import { checkData, liveMigration, nextWrite, otherThan, settle } from "./scenarios/scenarios.ts";
import { describeFailover } from "./scenarios/suite.ts";

describeFailover(lvm, {
  "refuses the late write of a host that loses peers and storage at once, and lets it back": async (bed) => {
    const owner = await settle(bed);
    await bed.cutStorage(owner);
    await bed.isolate(owner);
    await nextWrite(bed, otherThan(owner));
    await checkData(bed, otherThan(owner));
    await bed.heal();
    await liveMigration(bed);
  },
});
