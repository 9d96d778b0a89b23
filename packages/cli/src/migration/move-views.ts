import type { MoveItem, MovePlan } from "@berth/agent/migration/calls";
import { isTransferring } from "@berth/agent/status/views/operations";
import { formatBytes, formatDuration } from "@berth/model";
import type { ListView } from "../output/list-view.ts";
import type { Column } from "../output/table.ts";

const route: readonly Column<MovePlan | MoveItem>[] = [
  { title: "GUEST", cell: ({ guest }) => guest },
  { title: "FROM", cell: ({ from }) => from },
  { title: "TO", cell: ({ to }) => to ?? "-" },
];

const transportColumn: Column<MovePlan | MoveItem> = {
  title: "TRANSPORT",
  wide: true,
  cell: ({ transport }) => transport ?? "-",
};

export const planView: ListView<MovePlan> = {
  kind: "MovePlanList",
  columns: [
    ...route,
    { title: "HOW", cell: ({ how }) => how },
    transportColumn,
    { title: "DETAILS", cell: planDetails },
  ],
  name: ({ guest }) => `guest/${guest}`,
  json: (plan) => plan,
};

export const moveView: ListView<MoveItem> = {
  kind: "MoveList",
  columns: [
    ...route,
    { title: "PHASE", cell: ({ phase }) => phase },
    transportColumn,
    { title: "DETAILS", cell: moveDetails },
  ],
  name: ({ guest }) => `guest/${guest}`,
  json: (item) => item,
};

function planDetails({ how, reason, remedy, memory_bytes, disk_bytes, transport }: MovePlan): string {
  if (how !== "live") return `${reason}${remedy === null ? "" : `; to migrate it live, ${remedy}`}`;
  const parts = [
    `${formatBytes(memory_bytes)} of memory${transport === "direct" ? " (direct, unencrypted)" : ""}`,
    disk_bytes > 0 && `${formatBytes(disk_bytes)} of local disks`,
  ];
  return parts.filter((text) => text !== false).join(", ") + (reason === null ? "" : `; ${reason}`);
}

export function moveDetails(item: MoveItem): string {
  if (item.phase === "arrived" && item.stale_disks.length > 0)
    return `${item.from} keeps the old disks until you remove them: rm ${item.stale_disks.join(" ")}`;
  if (!isTransferring(item)) return item.reason ?? "";
  const part = (total: number, left: number) =>
    `${Math.floor((100 * (total - left)) / Math.max(1, total))}% of ${formatBytes(total)}`;
  const parts = [
    item.disk_bytes > 0 && `disks ${part(item.disk_bytes, item.disk_left_bytes)}`,
    `memory ${part(item.memory_bytes, item.memory_left_bytes)}`,
    item.transport === "direct" && "direct",
    item.left_seconds !== null && `${formatBytes(item.bytes_per_second)}/s, ${formatDuration(item.left_seconds)} left`,
    item.throttle_percent > 0 && `throttled by ${item.throttle_percent}%`,
  ];
  return parts.filter((text) => text !== false).join(", ");
}
