import { deadManText, leaseText } from "@berth/agent/status/findings/lease-text";
import type { GuestBackupItem } from "@berth/agent/status/items/backup-items";
import type { FindingItem, ReplicationItem, StatusItem, SurvivalItem } from "@berth/agent/status/items/status-items";
import { formatCount, formatDuration } from "@berth/model";
import type { Painter } from "../output/color.ts";
import { printable } from "../output/printable.ts";
import { renderTable } from "../output/table.ts";
import { fleetHostView } from "./fleet-views.ts";

const operationsMax = 8;

export interface StatusWithFindings {
  readonly status: StatusItem;
  readonly findings: readonly FindingItem[];
}

export function statusScreen({ status, findings }: StatusWithFindings, paint: Painter, maxWidth?: number): string {
  const wide = { wide: false, headers: true, paint, maxWidth };
  const [urgent, quiet] = [true, false].map((needed) => findings.filter(({ needs_look }) => needs_look === needed));
  return [
    `${headline(status, urgent?.length ?? 0, paint)}\n`,
    ...[...(urgent ?? []), ...(quiet ?? [])].map((finding) => section(finding, paint)),
    `\n${facts(status)
      .map(([name, text]) => `${name.padEnd(10)} ${printable(text)}\n`)
      .join("")}`,
    `\n${renderTable(fleetHostView.columns, status.hosts, wide)}`,
  ].join("");
}

function section({ title, lines, what_to_do: remedy, manual }: FindingItem, paint: Painter): string {
  const body = lines.map((line) => `  ${printable(line)}\n`).join("");
  const pointer = manual === undefined ? "" : `    ${paint("dim", `See ${printable(manual)}`)}\n`;
  return `\n${paint("bold", title)}\n${body}  > ${printable(remedy)}\n${pointer}`;
}

function headline({ fleet, host }: StatusItem, count: number, paint: Painter): string {
  const where = printable(`fleet ${fleet}, as seen by ${host}`);
  if (count === 0) return `${where}: ${paint("green", "all is well")}`;
  return `${where}: ${paint("yellow", `${formatCount(count, "finding")} ${count === 1 ? "needs" : "need"} attention`)}`;
}

function facts(status: StatusItem): readonly (readonly [string, string])[] {
  const { lease, peers, policy, hypervisor } = status;
  const witness = !status.hypervisor_host;
  const rows: (readonly [string, string])[] = [
    [
      "This host",
      `${status.host}, ${status.role}${witness ? " without a hypervisor (witness)" : ""}, release ${status.release}, agent up ${formatDuration(status.up_seconds)}`,
    ],
    ["Fleet", `${othersText(peers)}; configuration ${lease.config_number}, profile ${lease.profile}`],
    ["Lease", witness ? "not needed" : leaseText(status)],
    ["Voter", voterText(status)],
    ["Dead-man", witness ? "not needed" : deadManText(status)],
    [
      "Hypervisor",
      witness
        ? "none"
        : hypervisor.up
          ? `responding, checked${ageText(hypervisor.age_seconds).slice(1)}`
          : "not responding",
    ],
    ["Policy", policyText(policy)],
    ["Promises", promisesText(status)],
    ["Guests", guestsText(status)],
  ];
  if (status.survival !== undefined) rows.push(["Failover", survivalText(status.survival)]);
  if (status.replication !== undefined) rows.push(["Replicas", replicationText(status.replication)]);
  if (status.backups !== undefined) rows.push(["Backups", backupsText(status.backups.guests)]);
  if (status.acts.length > 0) rows.push(["In progress", actionsText(status)]);
  return [...rows, ...operationLines(status).map((line, at) => [at === 0 ? "Operations" : "", line] as const)];
}

function othersText({ up, total }: StatusItem["peers"]): string {
  return total === 0 ? "no other hosts" : `${up} of ${formatCount(total, "other host")} reachable`;
}

function voterText({ host, lease: { voter, voters } }: StatusItem): string {
  if (voter === null) return "this host is not a voter";
  if (!voter.active && voters?.includes(host) === false)
    return "this host may vote, but is not one of the current voters";
  if (!voter.active) return "this host's vote is not active yet";
  if (voter.sealed) return "active, sealed for a voter change";
  if (voter.quarantine_seconds > 0) return `active, in quarantine for ${voter.quarantine_seconds} s after its start`;
  return `active, ${formatCount(voter.live_hosts, "host")} with a lease here`;
}

function policyText({ generation, digest, since, promises }: StatusItem["policy"]): string {
  if (generation === 0) return "none in force";
  return `${formatCount(promises, "promise")}, digest ${digest.slice(0, 8)}, generation ${generation}${since === null ? "" : ` since ${since}`}`;
}

function promisesText({ promises, pass_age_seconds: age }: StatusItem): string {
  if (promises === null) return "no convergence run yet";
  const counts = Object.entries(promises).filter(
    ([outcome, count]) => count > 0 || ["kept", "repaired", "failed"].includes(outcome),
  );
  return `${counts.map(([outcome, count]) => `${count} ${outcome}`).join(", ")} in the last convergence run${ageText(age)}`;
}

function guestsText({ guests }: StatusItem): string {
  const list = (counts: Readonly<Record<string, number>>) =>
    Object.entries(counts)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([word, count]) => `${count} ${word}`)
      .join(", ");
  return `here ${list(guests.by_phase) || "none"}; in the fleet ${list(guests.by_state) || "none"}`;
}

function survivalText({ yes, no, unknown, examples: [first] }: SurvivalItem): string {
  const all = yes + no + unknown;
  if (all === 0) return "no guest is seen running";
  const verb = unknown > 0 ? "known to" : "would";
  const example =
    first && `; ${first.name}: ${first.reason}${no + unknown > 1 ? `; and ${no + unknown - 1} more` : ""}`;
  return `${yes} of ${formatCount(all, "running guest")} ${verb} survive a lost host${example ?? ""}`;
}

function replicationText(items: readonly ReplicationItem[]): string {
  const inSync = items.filter(({ state }) => state === "in-sync");
  return `${inSync.length} of ${formatCount(items.length, "DRBD resource")} in sync`;
}

function backupsText(guests: readonly GuestBackupItem[]): string {
  const counts = [...Map.groupBy(guests, ({ state }) => state)].map(([state, { length }]) => `${length} ${state}`);
  const [oldest] = guests.flatMap(({ state, last_at: last }) => (state === "good" && last) || []).sort();
  return `${counts.join(", ") || "no guests"}${oldest ? `; the oldest good one is from ${oldest.replace(/\.\d+/, "")}` : ""}`;
}

function operationLines(status: StatusItem): readonly string[] {
  const { operations = [] } = status;
  const lines = operations.slice(0, operationsMax).map(({ command, host, state, progress, detail }) => {
    const percent = state === "running" && progress !== null ? `, ${Math.floor(100 * progress)}%` : "";
    return `${command} on ${host}: ${state}${percent}${detail === "" ? "" : ` (${detail})`}`;
  });
  return operations.length > operationsMax ? [...lines, `and ${operations.length - operationsMax} more`] : lines;
}

function actionsText({ acts }: StatusItem): string {
  const shown = acts
    .slice(0, 3)
    .map(({ kind, guest, age_seconds }) => `${kind} ${guest} for ${formatDuration(age_seconds)}`);
  return `${shown.join(", ")}${acts.length > 3 ? ` and ${acts.length - 3} more` : ""}`;
}

function ageText(seconds: number | null): string {
  return seconds === null ? "" : `, ${formatDuration(seconds)} ago`;
}
