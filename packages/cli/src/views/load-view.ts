import type { GuestLoadItem, HostLoadItem } from "@berth/agent/load/load-items";
import { formatBytes } from "@berth/model";
import type { ListView } from "../output/list-view.ts";
import type { Column } from "../output/table.ts";

type Item = GuestLoadItem | HostLoadItem;

const orDash = (value: number | null, format: (value: number) => string) => (value === null ? "-" : format(value));
const percent = (used: number | null, cpus: number) => orDash(used, (value) => `${Math.round((100 * value) / cpus)}%`);
const perSecond = (bytes: number) => `${formatBytes(bytes)}/s`;

/** The mean of a single minute is its peak. */
function cpuColumns<Row extends Item>(cpusOf: (row: Row) => number | null, minutes: number): Column<Row>[] {
  const cell = (row: Row, used: number | null) => (cpusOf(row) === null ? "unknown" : percent(used, cpusOf(row) ?? 1));
  return [
    { title: "CPU", cell: (row) => cell(row, row.cpus_used) },
    { title: "PEAK", cell: (row) => percent(row.cpus_used_peak, cpusOf(row) ?? 1), wide: minutes === 1 },
  ];
}

const traffic: readonly Column<Item>[] = [
  { title: "DISK", cell: (row) => orDash(row.disk_bytes_per_second, perSecond) },
  { title: "IOPS", cell: (row) => orDash(row.iops, (iops) => String(Math.round(iops))) },
  { title: "NETWORK", cell: (row) => orDash(row.network_bytes_per_second, perSecond) },
];

export function hostLoadColumns(minutes: number): readonly Column<HostLoadItem>[] {
  return [
    { title: "HOST", cell: ({ name }) => name },
    ...cpuColumns<HostLoadItem>(({ cpus }) => cpus, minutes),
    {
      title: "MEMORY",
      cell: (row) =>
        orDash(row.memory_used_bytes, (used) => `${formatBytes(used)}/${formatBytes(row.memory_bytes ?? 0)}`),
    },
    ...traffic,
    { title: "GUESTS", cell: ({ guests }) => orDash(guests, String) },
  ];
}

export function guestLoadView(minutes: number): ListView<GuestLoadItem> {
  return {
    kind: "LoadList",
    columns: [
      { title: "GUEST", cell: ({ name }) => name },
      { title: "HOST", cell: ({ host }) => host },
      ...cpuColumns<GuestLoadItem>(() => 1, minutes),
      { title: "MEMORY", cell: (row) => orDash(row.memory_used_bytes, formatBytes) },
      ...traffic,
    ],
    name: ({ name }) => `guest/${name}`,
    json: (item) => item,
  };
}
