import type { PoolItem } from "@berth/agent/status/items/site-items";
import { formatBytes } from "@berth/model";
import type { ListView } from "../output/list-view.ts";

const size = (bytes: number | null) => (bytes === null ? "unknown" : formatBytes(bytes));

export const poolView: ListView<PoolItem> = {
  kind: "PoolList",
  columns: [
    { title: "NAME", cell: ({ name, declared }) => (declared ? name : "-") },
    { title: "SOURCE", cell: ({ source }) => source },
    { title: "HOSTS", cell: ({ hosts }) => hosts?.join(",") ?? "all" },
    { title: "SIZE", cell: ({ size_bytes }) => size(size_bytes) },
    { title: "FREE", cell: ({ free_bytes }) => size(free_bytes) },
    { title: "PROBLEM", cell: ({ problems }) => problems.join("; ") || "-" },
  ],
  name: ({ name }) => `pool/${name}`,
  json: (item) => item,
};
