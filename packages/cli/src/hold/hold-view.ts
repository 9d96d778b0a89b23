import type { HoldItem } from "@berth/agent/status/items/hold-items";
import { timeOfDay } from "@berth/fleet/membership/holds";
import { formatDuration } from "@berth/model";
import type { ListView } from "../output/list-view.ts";

export const holdView: ListView<HoldItem> = {
  kind: "HoldList",
  columns: [
    { title: "HELD", cell: ({ subject }) => subject },
    { title: "UNTIL", cell: ({ until }) => timeOfDay(until) },
    { title: "LEFT", cell: ({ remaining_seconds }) => formatDuration(remaining_seconds) },
  ],
  name: ({ subject }) => subject,
  json: (item) => item,
};
