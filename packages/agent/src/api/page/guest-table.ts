import { formatBytes, formatDuration } from "@berth/model";
import { isStarting } from "../../status/findings/guest-findings.ts";
import type { BackupStatus } from "../../status/items/backup-items.ts";
import type { GuestItem } from "../../status/items/status-items.ts";
import { memoizePerSnapshot } from "../../status/views/memoize.ts";
import { actionSlot, bar, label, type Tone } from "./components.ts";
import { compareNames, type DataTable, linkTo } from "./data-table.ts";
import { graph, loadColumn, type Measured } from "./load-graphs.ts";
import { counted, html, type Part } from "./markup.ts";
import { isOffOnPurpose, type PageFacts, usageOf } from "./page-facts.ts";

function appearance(copy: GuestItem): readonly [Tone, string] {
  if (copy.duplicate) return ["danger", "split brain"];
  if (copy.condition !== undefined && copy.state !== "unknown") return ["danger", copy.condition];
  if (copy.held_until !== undefined && copy.state === "off") return ["warning", "off, held"];
  if (isOffOnPurpose(copy)) return ["neutral", copy.stopped === undefined ? copy.state : "stopped"];
  if (copy.state === "running") return ["success", "running"];
  if (isStarting(copy)) return ["info", "starting"];
  return [copy.state === "off" ? "danger" : "warning", copy.state];
}

const urgency: Readonly<Record<Tone, number>> = { danger: 0, warning: 1, info: 2, success: 3, neutral: 3 };
const protection = {
  yes: ["success", "ready"],
  no: ["warning", "unprotected"],
  unknown: ["warning", "unknown"],
} as const;

/** A request builds the table twice: to select the guests whose details it needs, and to show them. */
const byUrgency = memoizePerSnapshot((copies: readonly GuestItem[]) =>
  [...Map.groupBy(copies, (copy) => urgency[appearance(copy)[0]])]
    .sort(([a], [b]) => a - b)
    .flatMap(([, equals]) => equals.sort((a, b) => compareNames(a.name, b.name))),
);

/** Unless the user sorts the table, guests in trouble come first, so that they are on its first page. */
export function guestTable(facts: PageFacts): DataTable<GuestItem> {
  const { query, survival, load } = facts;
  const failover = (copy: GuestItem) => {
    const found = survival.get(copy);
    return found && { tone: protection[found.verdict][0], word: protection[found.verdict][1], reason: found.reason };
  };
  return {
    id: "guests",
    rows: byUrgency(facts.copies),
    columns: [
      {
        title: "Name",
        value: ({ name }) => name,
        cell: (copy) => html`<a href="${linkTo(query, { guest: copy.name })}">${copy.name}</a>${annotations(copy)}`,
      },
      { title: "State", value: (copy) => appearance(copy)[1], cell: (copy) => label(...appearance(copy)) },
      { title: "Host", value: ({ host }) => host ?? "none" },
      {
        title: "Failover",
        value: (copy) => failover(copy)?.word ?? "",
        cell(copy) {
          const found = failover(copy);
          return found && html`${label(found.tone, found.word)}<small>${found.reason}</small>`;
        },
      },
      ...(facts.status.backups ? [backupColumn(facts.status.backups, Date.parse(facts.status.at))] : []),
      { title: "CPU", value: (copy) => usageOf(copy, facts)?.cpu_percent ?? -1, cell: (copy) => cpuCell(copy, facts) },
      {
        title: "Memory",
        value: (copy) => usageOf(copy, facts)?.memory_bytes ?? -1,
        cell: (copy) => memoryCell(copy, facts),
      },
      ...(load.hosts.size === 0 ? [] : (["disk_bytes_per_second", "network_bytes_per_second"] as const)).map((field) =>
        loadColumn(field, load.period, (copy: GuestItem) => measuredOf(copy, facts)),
      ),
      { title: "Address", value: ({ addresses = [] }) => addresses.join(" "), cell: ({ addresses }) => addresses?.[0] },
    ],
    actions: (copy) =>
      actionSlot(
        copy.name,
        guestActions(copy, facts).filter((name) => name === "Start" || name === "Stop" || name === "Bring up"),
      ),
  };
}

function annotations({ labels = [], note, deletion_protection: isProtected }: GuestItem): Part {
  if (labels.length === 0 && note === undefined && !isProtected) return undefined;
  const marks = [isProtected && label("info", "protected"), ...labels.map((each) => label("neutral", each))];
  return html`<small>${marks}${note}</small>`;
}

const backupTones = {
  good: "success",
  pending: "info",
  overdue: "danger",
  failed: "warning",
  excluded: "neutral",
  unknown: "warning",
} as const;

function backupColumn({ guests }: BackupStatus, nowMs: number): DataTable<GuestItem>["columns"][number] {
  const byGuest = new Map(guests.map((item) => [item.guest, item]));
  return {
    title: "Backup",
    value: ({ name }) => byGuest.get(name)?.last_at ?? "",
    cell({ name }) {
      const item = byGuest.get(name);
      if (item === undefined) return undefined;
      const isDamaged = item.damage !== null && !item.damage_replaced;
      const age =
        item.last_at && `${formatDuration(Math.max(0, Math.round((nowMs - Date.parse(item.last_at)) / 1_000)))} ago`;
      const mark = isDamaged ? label("danger", "damaged") : label(backupTones[item.state], item.state);
      return html`${mark}<small>${[age, item.reason].filter(Boolean).join("; ")}</small>`;
    },
  };
}

export function measuredOf(copy: GuestItem, facts: PageFacts): Measured {
  const { vcpus, memory_bytes } = usageOf(copy, facts) ?? {};
  const latest = facts.load.guests.get(copy.name);
  return {
    latest: copy.state === "off" ? undefined : latest,
    series: facts.load.guestSeries.get(copy.name),
    capacities: { cpus_used: vcpus, memory_used_bytes: memory_bytes },
  };
}

function cpuCell(copy: GuestItem, facts: PageFacts): Part {
  const { vcpus, cpu_percent: busy } = usageOf(copy, facts) ?? {};
  if (vcpus === undefined) return undefined;
  if (busy === undefined) return counted(vcpus, "CPU");
  const text = `${busy}% of ${counted(vcpus, "CPU")}`;
  const picture = graph(measuredOf(copy, facts).series, "cpus_used", facts.load.period, vcpus);
  return picture ? html`${picture}<small>${text}</small>` : bar(busy / 100, text);
}

function memoryCell(copy: GuestItem, facts: PageFacts): Part {
  const { memory_bytes: size, memory_used_bytes: used } = usageOf(copy, facts) ?? {};
  if (size === undefined) return undefined;
  // This is no bar, because a guest's cache fills its process however idle the guest is.
  return html`${formatBytes(size)}${used !== undefined && html` <small class="below">takes ${formatBytes(used)}</small>`}`;
}

/** The actions that apply to a guest as it is now. The dry run of each still decides. */
export function guestActions(copy: GuestItem, { status }: PageFacts): readonly (string | false)[] {
  if (!copy.protected) return [];
  const isLocal = copy.place === undefined;
  const runs = isLocal && copy.state === "running";
  const consoles = runs ? ["Console", "Display"] : [];
  if (status.jobs?.some(({ guests, state }) => state !== "failed" && guests.includes(copy.name))) return consoles;
  const hasDestination = status.hosts.some(
    ({ name, state, hypervisor }) => hypervisor && state === "up" && name !== copy.host,
  );
  return [
    copy.stopped !== undefined ? "Start" : copy.promised === "down" ? "Bring up" : "Stop",
    runs && "Reboot",
    runs && "Reset",
    runs && hasDestination && "Migrate",
    ...consoles,
    ...(isLocal && copy.state !== "unknown"
      ? ["Snapshots", "Change", "Settings", "Attach", "Detach", "Clone", "Delete"]
      : []),
    isLocal && copy.state === "off" && (copy.stopped !== undefined || copy.promised === "down") && "Rename",
    isLocal && status.backups !== undefined && "Backups",
  ];
}
