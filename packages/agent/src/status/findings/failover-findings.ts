/** Findings about guests that should run but are not seen running, and whether they return by themselves. */
import { formatCount, shellWord } from "@berth/model";
import type { GuestItem, HostItem } from "../items/status-items.ts";
import { type Survival, survivalJudge } from "../views/survival.ts";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";
import { isStarting } from "./guest-findings.ts";
import { awaitingHold } from "./hold-findings.ts";
import { isLinkBroken, restoreConnection } from "./host-findings.ts";

type NotRunning = FindingInput["status"]["guests"]["not_running"][number];

/** A guest whose state is unknown, with its copy on the host that may run it. */
interface Unseen {
  readonly guest: NotRunning;
  readonly copy: GuestItem;
  /** Undefined if the copy's host is unknown, or no longer a member. */
  readonly host: HostItem | undefined;
  readonly survival: Survival;
}

/** Time for the claim and the start, once the lost host can be fenced. */
const startSeconds = 15;
/** Time in which the voters report an expired grant. A grant that is still valid after it has been renewed. */
const reportSeconds = 5;

function unexplained(input: FindingInput): readonly NotRunning[] {
  if (input.status.shutdown?.fleet === true) return [];
  const explained = new Set([
    ...awaitingHold(input).keys(),
    ...input.guests.filter(({ condition }) => condition).map(({ name }) => name),
  ]);
  return input.status.guests.not_running.filter(({ name }) => !explained.has(name));
}

function hasQuorum({ status: { lease } }: FindingInput): boolean {
  return lease.voters_heard >= lease.voters_needed;
}

/** Whether the host became unreachable at most a grant and `seconds` ago, and this host can expect a failover. */
function isJustLost(input: FindingInput, host: HostItem, seconds: number): boolean {
  const { lease, hosts } = input.status;
  if (!hasQuorum(input) || hosts.some(({ self, lease_extended }) => self && lease_extended)) return false;
  const { state, hypervisor, lease_extended, age_seconds: age } = host;
  const isSilent = state !== "up" && hypervisor && !lease_extended;
  return isSilent && age !== null && age < (lease.free_after_seconds ?? 5) + seconds;
}

function isFailingOver(input: FindingInput, { copy, host, survival }: Unseen): boolean {
  const reason = copy.may_run_on?.reason;
  if (survival.verdict === "no" || reason === "hold" || reason === "extension") return false;
  const seconds = reason === "grant" ? reportSeconds : startSeconds;
  // A guest that has been released, or was never claimed, has no host of its own to wait for.
  const lost = host === undefined || host.state === "up" ? input.status.hosts : [host];
  return lost.some((each) => isJustLost(input, each, seconds));
}

/** Finds guests that should run, but that every eligible host has reported as not running. */
export function runsNowhere(input: FindingInput): FindingResult | undefined {
  const stuck = unexplained(input).filter(isNowhere);
  if (stuck.length === 0) return undefined;
  const names = stuck.map(({ name }) => name);
  const starting = new Set(input.guests.filter(isStarting).map(({ name }) => name));
  const isInProgress =
    input.status.hosts.some((host) => isJustLost(input, host, startSeconds)) &&
    stuck.every(({ name, is_start_blocked }) => starting.has(name) && !is_start_blocked);
  return {
    headline: `${listed(names)} ${verb(names, "runs", "run")} on no host`,
    lines: atMost(stuck.map(notRunningText)),
    guests: names,
    ...(isInProgress
      ? {
          level: "itself" as const,
          headline: `${listed(names)} ${verb(names, "starts", "start")} on another host`,
          what_to_do: "No action needed: the guests of the unreachable host are failing over.",
        }
      : { command: explainCommand(names) }),
  };
}

/** Finds guests that should run and whose state is unknown, because a host that may run them is unreachable. */
export function mayRunNowhere(input: FindingInput): FindingResult | undefined {
  const unsure = unexplained(input).filter((guest) => !isNowhere(guest));
  if (unsure.length === 0) return undefined;
  const waiting = awaitsFirstReport(input, unsure);
  if (waiting !== undefined) return waiting;
  const names = unsure.map(({ name }) => name);
  const unseen = unseenCopies(input, unsure);
  // AGENT_DOWN explains these guests.
  if (unseen.every(({ host }) => host?.on_standby)) return undefined;
  if (unseen.every(({ host }) => host?.lease_extended && !host.self))
    return {
      headline: `${listed(names)} ${verb(names, "stays on a host that keeps its lease, but has", "stay on hosts that keep their leases, but have")} no peer connection`,
      lines: atMost(unsure.map(notRunningText)),
      guests: names,
      what_to_do: restoreConnection,
    };
  const lines = atMost(unseen.map(unseenText));
  if (unseen.every((each) => isFailingOver(input, each)))
    return {
      level: "itself",
      headline: `${listed(names)} ${verb(names, "is", "are")} failing over to other hosts`,
      lines,
      guests: names,
      what_to_do: `No action needed: they start elsewhere once their host can be fenced, ${Math.ceil(input.status.lease.free_after_seconds ?? 5)} s after it became unreachable.`,
    };
  return {
    headline: unseenHeadline(input, unseen),
    lines,
    guests: names,
    ...(!hasQuorum(input) && {
      what_to_do: `Check the network of ${input.status.host}, and then the other voters. A host that has a quorum shows where the guests run.`,
    }),
    ...confirmationAdvice(input, unseen),
    command: explainCommand(names),
  };
}

function unseenCopies({ status, guests }: FindingInput, unsure: readonly NotRunning[]): readonly Unseen[] {
  const judge = survivalJudge(status);
  const copies = Map.groupBy(guests, ({ name }) => name);
  const hosts = new Map(status.hosts.map((host) => [host.name, host]));
  return unsure.flatMap((guest) => {
    const all = copies.get(guest.name) ?? [];
    const copy = all.find(({ host, owner }) => host === owner) ?? all[0];
    return copy === undefined ? [] : { guest, copy, host: hosts.get(copy.owner ?? ""), survival: judge(copy) };
  });
}

function unseenText({ guest, survival: { cause, reason } }: Unseen): string {
  // The protocol's own reason already names a pin, and NO_LEASE a lost quorum.
  const isNew = cause !== undefined && cause !== "pin" && cause !== "quorum";
  return `${notRunningText(guest)}${isNew ? `; no failover: ${reason}` : ""}`;
}

/** A host without a quorum may be the one that is cut off, so it states what it sees and blames no other host. */
function unseenHeadline(input: FindingInput, unseen: readonly Unseen[]): string {
  const { host: self } = input.status;
  const seen = unseen.map(({ copy }) => copy).filter(({ state, host }) => state !== "unknown" && host !== null);
  const count = formatCount(unseen.length - seen.length, "guest");
  if (seen.length === 0)
    return (
      pinHeadline(unseen) ??
      (hasQuorum(input)
        ? `${count} of unreachable hosts may be down`
        : `${self} has no quorum, and cannot see ${count}`)
    );
  const names = seen.map(({ name }) => name);
  const state = seen.every((copy) => copy.state === "paused") ? "paused" : "not running";
  const hosts = listed([...new Set(seen.flatMap(({ host }) => host ?? []))]);
  const others = seen.length < unseen.length ? `; ${self} cannot see ${count} of other hosts` : "";
  return `${listed(names)} ${verb(names, "is", "are")} ${state} on ${hosts}, and may have failed over${others}`;
}

function pinHeadline(unseen: readonly Unseen[]): string | undefined {
  if (unseen.some(({ survival }) => survival.cause !== "pin")) return undefined;
  const names = unseen.map(({ guest }) => guest.name);
  const hosts = [...new Set(unseen.flatMap(({ copy }) => copy.owner ?? []))];
  return `${listed(names)} ${verb(names, "is", "are")} pinned to ${listed(hosts)}, and ${verb(names, "does", "do")} not fail over`;
}

/** Names `confirm-dead` only if it would be accepted, and a guest would then start. */
function confirmationAdvice(input: FindingInput, unseen: readonly Unseen[]): Pick<FindingResult, "what_to_do"> {
  const { status } = input;
  const withoutPins = survivalJudge({ ...status, guests: { not_running: status.guests.not_running } });
  const freed = unseen.filter(({ copy, host, survival }) => {
    const isAlive = host !== undefined && (host.state === "up" || host.lease_extended || isLinkBroken(host));
    if (isAlive || !hasQuorum(input)) return false;
    const { cause } = survival.cause === "pin" ? withoutPins(copy) : survival;
    const endsHold = survival.cause === "pin" && cause === "hold" && copy.held_until === undefined;
    return cause === "confirmation" || (survival.cause === "pin" && cause === undefined) || endsHold;
  });
  const host = freed[0]?.copy.owner;
  if (!host) return {};
  const names = freed.flatMap(({ copy }) => (copy.owner === host ? copy.name : []));
  return {
    what_to_do: `Bring ${host} back. Only if it is powered off, run \`berth confirm-dead ${host}\`, which lets ${listed(names)} start elsewhere.`,
  };
}

function explainCommand([first]: readonly string[]): string {
  return `berth explain ${shellWord(`guest/${first}`)}`;
}

/** A guest that was never claimed does not fail over, because no lease stops it on the silent host. */
function awaitsFirstReport({ status, guests }: FindingInput, unsure: readonly NotRunning[]): FindingResult | undefined {
  const awaited = new Map(guests.map(({ name, here }) => [name, here?.awaited_host]));
  const host = unsure.map(({ name }) => awaited.get(name)).find((each) => each !== undefined);
  if (host === undefined) return undefined;
  const names = unsure.flatMap(({ name }) => (awaited.get(name) === host ? name : []));
  const isAlive = status.hosts.some((each) => each.name === host && (each.state === "up" || each.lease_extended));
  return {
    headline: `${listed(names)} ${verb(names, "is", "are")} not started, because ${host} may be running ${verb(names, "it", "them")}`,
    lines: atMost(unsure.map(notRunningText)),
    guests: unsure.map(({ name }) => name),
    ...(isAlive
      ? { what_to_do: `Check why ${host} cannot report its domains.`, on: host, command: "berth doctor" }
      : {
          what_to_do: `Start the agent of ${host}, or restore its network. Only if ${host} is powered off, confirm that.`,
          command: `berth confirm-dead ${host} --i-have-fenced ${host}`,
        }),
  };
}

function isNowhere({ is_nowhere }: NotRunning): boolean {
  return is_nowhere;
}

function notRunningText({ name, state, reason }: NotRunning): string {
  return `${name}: ${state}${reason === "" ? "" : `; here: ${reason}`}`;
}
