import type { FormerGuestItem } from "@berth/agent/status/items/backup-items";
import type { ListView } from "../output/list-view.ts";

export const formerGuestView: ListView<FormerGuestItem> = {
  kind: "FormerGuestList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "ID", cell: ({ id }) => id },
    { title: "HOST", cell: ({ host }) => host ?? "-" },
    { title: "BACKUPS", cell: ({ backups }) => String(backups ?? "unknown") },
    { title: "KEPT-DISKS", cell: ({ kept_disks: disks }) => disks.join(", ") || "-" },
    { title: "LAST-BACKUP", wide: true, cell: ({ last_backup_at: time }) => time ?? "-" },
  ],
  name: ({ name }) => name,
  json: (item) => item,
};
