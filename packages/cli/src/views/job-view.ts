import { type JobItem, shortId } from "@berth/agent/status/items/job-items";
import { formatDuration } from "@berth/model";
import type { ListView } from "../output/list-view.ts";

export const jobView: ListView<JobItem> = {
  kind: "JobList",
  columns: [
    { title: "NAME", cell: shortId },
    { title: "COMMAND", cell: ({ command }) => command },
    { title: "HOST", cell: ({ host }) => host },
    { title: "STATE", cell: ({ state }) => state },
    {
      title: "STEP",
      cell: ({ step, progress, seconds_left: left }) =>
        `${step ?? "-"}${progress === null ? "" : ` ${Math.floor(100 * progress)}%`}${left === undefined ? "" : `, ${formatDuration(left)} left`}`,
    },
    { title: "BY", wide: true, cell: ({ operator }) => operator },
    { title: "CREATED", wide: true, cell: ({ created_at }) => created_at.replace(/\.\d+/, "") },
    { title: "WHY", cell: ({ reason }) => reason ?? "" },
  ],
  name: (job) => `job/${shortId(job)}`,
  json: (job) => ({ name: shortId(job), ...job }),
};
