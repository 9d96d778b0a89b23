import { timeOfDay } from "@berth/fleet/membership/holds";
import { formatDuration, shellWord } from "@berth/model";
import type { MaintenanceItem } from "../items/site-items.ts";
import { atMost, type FindingInput, type FindingResult, listed, remark, verb } from "./finding.ts";

export function fleetShutdown({ status: { shutdown, host } }: FindingInput): FindingResult | undefined {
  if (shutdown?.fleet !== true) return undefined;
  const { guests, hosts, complete, poweroff, remaining_seconds: left } = shutdown;
  return {
    headline: complete ? "The fleet is shut down" : "The fleet is shutting down",
    lines: [
      `every guest stops on its host${poweroff ? ", and then the hosts power off" : ""}`,
      ...(guests.length > 0 ? [`not yet off on ${host}: ${listed(guests)}`] : []),
      ...(hosts.length > 0 ? [`waiting for ${listed(hosts)}`] : []),
      ...(left !== undefined && !complete ? [`guests that still run in ${formatDuration(left)} are powered off`] : []),
    ],
  };
}

export function quorumPoweredOff({ status }: FindingInput): FindingResult | undefined {
  const { quorum_left_with: hosts, lease, at } = status;
  if (hosts === undefined || !lease.held || lease.voters_heard >= lease.voters_needed) return undefined;
  const until = timeOfDay(Date.parse(at) + lease.remaining_seconds * 1_000);
  return {
    headline: `The fleet has had no quorum since ${listed(hosts)} powered off`,
    lines: [`the guests of ${status.host} keep running until ${until}, and then pause`],
  };
}

function waitingLines({ waiting }: MaintenanceItem): string[] {
  return waiting.length === 0 ? [] : [`${listed(waiting)} ${verb(waiting, "waits", "wait")} for the slot`];
}

export function inMaintenance({ status: { maintenance } }: FindingInput): FindingResult | undefined {
  if (maintenance === undefined || maintenance.step === "free" || maintenance.problem !== undefined) return undefined;
  const { host, step, reason } = maintenance;
  return {
    headline: `${host} is in maintenance`,
    lines: [`${host} has the slot: ${step}${remark(reason)}`, ...waitingLines(maintenance)],
    isQuiet: true,
  };
}

export function maintenanceFailed({ status: { maintenance } }: FindingInput): FindingResult | undefined {
  if (maintenance?.problem === undefined) return undefined;
  const { host, problem } = maintenance;
  return {
    headline: `The maintenance of ${host} has failed`,
    lines: [`${host} keeps the slot: ${problem}`, ...waitingLines(maintenance)],
  };
}

/** Affinity rules are wishes, so the fleet still counts as healthy. */
export function brokenAffinity({ status: { broken_rules: broken } }: FindingInput): FindingResult | undefined {
  if (broken === undefined) return undefined;
  const guests = [...new Set(broken.map(({ guest }) => guest))];
  return {
    headline: `${listed(guests)} ${verb(guests, "is not placed as its", "are not placed as their")} rules ask`,
    lines: atMost(broken.map(({ guest, host, rule }) => `${guest} on ${host} breaks ${rule}`)),
    guests,
    ...(broken.every(({ rule }) => rule.startsWith("with="))
      ? {
          what_to_do: "`berth move` migrates a guest to its group, if that host can take it.",
          command: `berth move ${shellWord(`guest/${guests[0]}`)} --dry-run`,
        }
      : { command: "berth balance --dry-run" }),
    isQuiet: true,
  };
}

export function avoidedHosts({ status: { avoided_hosts: avoided } }: FindingInput): FindingResult | undefined {
  if (avoided === undefined) return undefined;
  const guests = [...new Set(avoided.map(({ guest }) => guest))];
  return {
    headline: `Placement avoids ${listed([...new Set(avoided.map(({ host }) => host))])} for ${listed(guests)}`,
    lines: atMost(avoided.map(({ guest, host, reason }) => `${guest} on ${host}: ${reason}`)),
    guests,
    isQuiet: true,
  };
}

export function storedOrders({ status: { stored_orders: orders } }: FindingInput): FindingResult | undefined {
  return (
    orders && {
      headline: `Commands are stored for ${listed([...new Set(orders.map(({ host }) => host))])}`,
      lines: atMost(
        orders.map(({ host, command, operator }) => `${host} has yet to execute the ${command} by ${operator}`),
      ),
      isQuiet: true,
    }
  );
}

export function failingReceivers({
  status: { failing_receivers: failing, host },
}: FindingInput): FindingResult | undefined {
  return (
    failing && {
      headline: `${host} cannot send notifications`,
      lines: failing.map(({ kind, target, problem }) => `${kind} (${target}): ${problem}`),
      on: host,
      command: "berth notify --test",
    }
  );
}
