import { endCommand, subjectText, timeOfDay } from "@berth/fleet/membership/holds";
import { startCommand, stoppedText } from "@berth/fleet/membership/stops";
import { formatDuration } from "@berth/model";
import type { HostItem } from "../items/status-items.ts";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

/** How long before a hold ends the warning appears: enough time to plug a cable back in. */
const warningMs = 600_000;

/** Lists the holds in force. They are intentional, so the fleet still counts as healthy. */
export function held({ status: { holds = [] } }: FindingInput): FindingResult | undefined {
  if (holds.length === 0) return undefined;
  return {
    headline: `Held: ${listed(holds.map(({ subject, until }) => `${subjectText(subject)} until ${timeOfDay(until)}`))}`,
    lines: atMost(
      holds.map(({ subject, until, remaining_seconds: left }) => {
        return `${subjectText(subject)} until ${timeOfDay(until)}, ${formatDuration(left)} from now; \`${endCommand(subject)}\` ends it`;
      }),
    ),
    isQuiet: true,
  };
}

/** Finds unreachable hosts whose hold ends soon. If such a host is alive, only the hold keeps its guests running. */
export function endsWhileUnreachable({ status }: FindingInput): FindingResult | undefined {
  const soonMs = Date.parse(status.at) + warningMs;
  const { voters_heard: reachable, voters_needed: needed } = status.lease;
  const isUnreachable = ({ self, state }: HostItem) => (self ? reachable < needed : state !== "up");
  const due = status.hosts.filter(
    (host) => host.hypervisor && isUnreachable(host) && Date.parse(host.held_until ?? "") <= soonMs,
  );
  if (due.length === 0) return undefined;
  const hasPins = (name: string) => status.guests.pinned?.some(({ host }) => host === name);
  return {
    headline: `The hold ends soon, and ${listed(due.map(({ name }) => name))} ${verb(due, "is", "are")} unreachable`,
    lines: atMost(
      due.map(
        ({ name, held_until: until = "" }) =>
          `at ${timeOfDay(until)} the guests of ${name} pause and fail over to hosts that have quorum${hasPins(name) ? ", except the pinned ones" : ""}`,
      ),
    ),
  };
}

/** Maps each guest not seen running to its owner, if that owner is held and is unreachable or without a lease. */
export function awaitingHold({ status, guests }: FindingInput): ReadonlyMap<string, HostItem> {
  const away = status.hosts.filter(
    ({ held_until, state, leased }) => held_until !== undefined && (state !== "up" || leased === false),
  );
  if (away.length === 0) return new Map();
  const hosts = new Map(away.map((host) => [host.name, host]));
  const missed = new Set(status.guests.not_running.map(({ name }) => name));
  // The end of the hold does not free a pinned guest.
  for (const { name } of status.guests.pinned ?? []) missed.delete(name);
  return new Map(
    guests.flatMap(({ name, owner }) => {
      const host = hosts.get(owner ?? "");
      return host !== undefined && missed.has(name) ? [[name, host] as const] : [];
    }),
  );
}

/** The held host may be dead or merely partitioned; this host cannot tell which. */
export function waitsForHeldHost(input: FindingInput): FindingResult | undefined {
  const waiting = awaitingHold(input);
  if (waiting.size === 0) return undefined;
  const hosts = [...new Set(waiting.values())];
  const guests = Map.groupBy(waiting.keys(), (guest) => waiting.get(guest));
  const lines = hosts.map((host) => {
    const names = guests.get(host) ?? [];
    const how = host.state === "up" ? `${host.name} is back without a lease:` : `if ${host.name} is dead,`;
    return `${how} ${listed(names)} ${verb(names, "waits", "wait")} until ${timeOfDay(host.held_until ?? "")}`;
  });
  const headline = `Guests of ${listed(hosts.map(({ name }) => name))} may be down, and the hold prevents failover`;
  return { headline, lines: atMost(lines), guests: [...waiting.keys()] };
}

/** Lists the guests that an operator has stopped. That is intentional, so the fleet still counts as healthy. */
export function stoppedGuests({ status }: FindingInput): FindingResult | undefined {
  const { stopped = [] } = status.guests;
  const [first] = stopped;
  if (first === undefined) return undefined;
  const names = stopped.map(({ name }) => name);
  return {
    headline: stopped.length === 1 ? `${first.name} is ${stoppedText(first)}` : `Stopped: ${listed(names)}`,
    lines: atMost(
      stopped.map((guest) => `${guest.name}: ${stoppedText(guest)}; \`${startCommand(guest.name)}\` starts it`),
    ),
    guests: names,
    isQuiet: true,
  };
}
