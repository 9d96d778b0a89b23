import { removeConversion } from "@berth/storage/ova";
import type { TaskRows } from "../shared/task-context.ts";
import { planner } from "../shared/task-planners.ts";
import { until } from "../shared/until.ts";
import { discardVolumes, volumeCreation } from "../volumes/volume-creation.ts";
import { conversionDirectory } from "./conversion-directories.ts";
import { convertOva } from "./convert-ova.ts";

const arrivalMs = 30_000;

export const importTasks: TaskRows<"convert-ova" | "await-promise"> = {
  "convert-ova": {
    plan: planner(convertOva),
    text: (guest, { path }) => `convert ${path} to the disks of ${guest}`,
    volumeRecovery: {
      ...volumeCreation,
      async recover(subject) {
        await removeConversion(conversionDirectory(subject.deps.home.stateDir, subject.jobId));
        return discardVolumes(subject);
      },
    },
  },
  "await-promise": {
    plan: planner(async ({ deps, guest }) => ({
      sentences: [],
      isHarmless: true,
      run: ({ signal }) =>
        until(
          `the promise of ${guest} has not arrived`,
          arrivalMs,
          signal,
          () => deps.backups.guest(guest) !== undefined,
        ),
    })),
    text: (guest) => `await the promise of ${guest}`,
    recovery: { recover: async () => "undone" },
  },
};
