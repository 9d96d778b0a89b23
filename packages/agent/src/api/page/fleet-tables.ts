import { formatBytes, formatDuration } from "@berth/model";
import { shortId } from "../../status/items/job-items.ts";
import { isOpen, type OperationItem } from "../../status/items/operation-items.ts";
import type { PoolItem } from "../../status/items/site-items.ts";
import type { HostItem } from "../../status/items/status-items.ts";
import { jobOperation } from "../../status/views/operations.ts";
import { actionSlot, bar, label, type Tone } from "./components.ts";
import { compareNames, type DataTable } from "./data-table.ts";
import { graph, loadColumn } from "./load-graphs.ts";
import { counted, html, type Part } from "./markup.ts";
import { type PageFacts, usageOf } from "./page-facts.ts";

const usedShare = (size: number | null, free: number | null) => (size && free !== null ? 1 - free / size : -1);

function spaceCell(size: number | null, free: number | null): Part {
  return size && free !== null
    ? bar(1 - free / size, `${formatBytes(free)} of ${formatBytes(size)} free`, free < size / 10)
    : undefined;
}

export function hostTable(facts: PageFacts): DataTable<HostItem> {
  const { status, copies, load } = facts;
  const byHost = Map.groupBy(
    copies.filter(({ state }) => state !== "off"),
    ({ host }) => host,
  );
  const count = ({ name }: HostItem) => byHost.get(name)?.length ?? 0;
  /** The share of the host's CPUs that its guests use, or -1 unless that of each guest is known. */
  const guestShare = ({ name, cpus, state }: HostItem) => {
    const uses = (byHost.get(name) ?? []).map((copy) => usageOf(copy, facts));
    if (!cpus || state !== "up" || uses.some((use) => use?.cpu_percent === undefined)) return -1;
    return uses.reduce((sum, use) => sum + (use?.cpu_percent ?? 0) * (use?.vcpus ?? 0), 0) / cpus / 100;
  };
  const measured = ({ name, state }: HostItem) => {
    const latest = state === "up" ? load.hosts.get(name) : undefined;
    const capacities = { memory_used_bytes: latest?.memory_bytes ?? undefined };
    return { latest, series: latest && load.hostSeries.get(name), capacities };
  };
  /** The busy share of the host's CPUs, or -1 if the host has not measured it. */
  const busy = (host: HostItem) => {
    const { cpus, cpus_used: used } = measured(host).latest ?? {};
    return cpus && typeof used === "number" ? used / cpus : -1;
  };
  const cpuCell = (host: HostItem) => {
    if (!host.hypervisor || host.cpus === null) return undefined;
    const { latest, series } = measured(host);
    const cpus = latest?.cpus ?? host.cpus;
    const text = (share: number) => `${Math.round(100 * share)}% of ${counted(cpus, "CPU")}`;
    if (busy(host) >= 0)
      return html`${graph(series, "cpus_used", load.period, cpus)}<small>${text(busy(host))}</small>`;
    return guestShare(host) < 0 ? counted(cpus, "CPU") : bar(guestShare(host), `guests use ${text(guestShare(host))}`);
  };
  const loadColumns = [
    loadColumn("memory_used_bytes", load.period, measured, "In use"),
    loadColumn("disk_bytes_per_second", load.period, measured),
    loadColumn("network_bytes_per_second", load.period, measured),
  ];
  return {
    id: "hosts",
    rows: status.hosts.toSorted(
      (a, b) => Number(a.state === "up") - Number(b.state === "up") || compareNames(a.name, b.name),
    ),
    columns: [
      { title: "Name", value: ({ name }) => name },
      {
        title: "State",
        value: (host) =>
          hostStates(host, count(host))
            .map(([, text]) => text)
            .join(" "),
        cell: (host) =>
          html`${hostStates(host, count(host)).map((each) => label(...each))}<small>${leaseText(host, status)}</small>`,
      },
      { title: "Role", value: ({ role, hypervisor }) => (hypervisor || role !== "voter" ? role : "witness") },
      {
        title: "Guests",
        value: count,
        cell: (host) => host.hypervisor && (host.state === "up" ? count(host) : "unknown"),
      },
      { title: "CPU", value: (host) => (busy(host) < 0 ? guestShare(host) : busy(host)), cell: cpuCell },
      {
        title: "Memory",
        value: (host) => usedShare(host.memory_bytes, host.memory_free_bytes),
        cell: (host) => host.state === "up" && spaceCell(host.memory_bytes, host.memory_free_bytes),
      },
      ...(load.hosts.size === 0 ? [] : loadColumns),
    ],
    actions: ({ name, hypervisor, state, draining }) =>
      actionSlot(name, [hypervisor && state === "up" && (draining ? "Undrain" : "Drain")]),
  };
}

function hostStates(host: HostItem, guests: number): readonly (readonly [Tone, string])[] {
  const held = host.held_until === undefined ? [] : [["warning", "held"] as const];
  if (host.lease_extended) return [["warning", "no peer connection"], ...held];
  if (host.state === "incompatible") return [["danger", "incompatible"]];
  if (host.state !== "up")
    return [
      [
        "danger",
        host.age_seconds === null ? "never reached" : `unreachable ${formatDuration(host.age_seconds, "rough")}`,
      ],
      ...held,
    ];
  const notes = [
    host.leased === false && "no lease",
    host.cordoned && "cordoned",
    host.draining && (guests > 0 ? "draining" : "drained"),
    host.hypervisor_up === false && "libvirt not responding",
  ];
  return [
    ["success", "up"],
    ...held,
    ...notes.flatMap((note) => (note && host.hypervisor ? [["warning", note] as const] : [])),
  ];
}

/** Leases are renewed every second, so a countdown is shown only for an unreachable host. */
function leaseText(host: HostItem, { lease, hypervisor_host }: PageFacts["status"]): string {
  const age = host.age_seconds;
  if (host.lease_extended) return "keeps its lease";
  if (host.state === "up" || !host.hypervisor || age === null || host.held_until !== undefined) return "";
  // A host on the minority side of a partition knows nothing about the other hosts' leases.
  if (hypervisor_host && !lease.held) return "";
  const { paused_after_seconds: paused = 0, free_after_seconds: free = 0 } = lease;
  return age < paused ? `lease expires in ${Math.ceil(paused - age)} s` : age < free ? "lease expired" : "";
}

export function poolTable({ status: { pools = [] } }: PageFacts): DataTable<PoolItem> {
  return {
    id: "pools",
    rows: pools,
    columns: [
      { title: "Name", value: ({ name, declared }) => (declared ? name : "(no pool)") },
      { title: "Source", value: ({ source }) => source },
      {
        title: "Hosts",
        value: ({ hosts }) => hosts?.join(", ") ?? "all",
        cell: ({ hosts, problems }) =>
          html`${hosts?.join(", ") ?? "all"} ${problems.map((problem) => html`<p>${label("danger", "fails")}${problem}</p>`)}`,
      },
      {
        title: "Space",
        value: (pool) => usedShare(pool.size_bytes, pool.free_bytes),
        cell: (pool) => spaceCell(pool.size_bytes, pool.free_bytes) ?? "unknown",
      },
    ],
  };
}

const tones = { running: "info", waiting: "warning", done: "success", undone: "neutral", failed: "danger" } as const;

const finishedMax = 3;

/** Unlike status, it has the last finished jobs too. */
export function operationTable({ jobs, status }: PageFacts): DataTable<OperationItem> {
  const age = ({ started_at }: OperationItem) => (Date.parse(status.at) - Date.parse(started_at ?? status.at)) / 1_000;
  const rows = [...(status.operations ?? []).filter(({ kind }) => kind !== "job"), ...jobs.map(jobOperation)];
  rows.sort((a, b) => Number(isOpen(b)) - Number(isOpen(a)) || age(a) - age(b));
  const hidden = new Set(rows.filter((row) => !isOpen(row) && row.state !== "failed").slice(finishedMax));
  return {
    id: "jobs",
    rows: rows.filter((row) => !hidden.has(row)),
    columns: [
      { title: "Command", value: ({ command }) => `berth ${command}` },
      { title: "State", value: ({ state }) => state, cell: ({ state }) => label(tones[state], state) },
      { title: "Host", value: ({ host }) => host },
      {
        title: "Started",
        value: age,
        cell: (row) => (row.started_at === null ? "" : `${formatDuration(age(row), "rough")} ago`),
      },
      {
        title: "Progress",
        value: ({ progress }) => progress ?? 0,
        cell: (row) => (isOpen(row) && row.progress !== null ? bar(row.progress, row.detail) : row.detail),
      },
    ],
    actions: (row) => row.kind === "job" && actionSlot(shortId(row), [isOpen(row) && "Cancel"]),
  };
}
