import { formatCount } from "@berth/model";
import type { HostItem } from "../items/status-items.ts";
import { reachableFromText } from "../views/reachability.ts";
import { atMost, type FindingInput, type FindingResult, listed, reachesQuorum, verb } from "./finding.ts";
import { deadManText, leaseText } from "./lease-text.ts";
import { uncertainPorts } from "./port-findings.ts";

/** Time that a newly started agent gets to reach a peer before it reports being isolated. */
const aloneSeconds = 15;
/** Hosts report their reachable peers every 10 s, so a more recent loss does not prove that only a link is broken. */
const peerReportSeconds = 15;
/** Names the procedure instead of its command, which is unsafe while the lost voters may be running. */
const lostQuorumRemedy = "If the other voters are permanently lost, follow docs/failures.md#quorum-is-lost.";
const awaitNewVote =
  "Keep the other voters running. A host with the fleet key changes the voters, which can take a minute and waits for the end of any hold.";

export const restoreConnection =
  "Allow TCP on the agent's port (7946 unless configured otherwise), and check that the agent responds. No guest fails over while its host keeps its lease.";

export function noLease({ status }: FindingInput): FindingResult | undefined {
  if (status.lease.held || !status.hypervisor_host) return undefined;
  const { host, lease } = status;
  const hasQuorum = lease.voters_heard >= lease.voters_needed;
  const quarantine = lease.voter?.quarantine_seconds ?? 0;
  if (hasQuorum && quarantine > 0)
    return {
      headline: `${host} has no lease yet`,
      lines: [leaseText(status)],
      what_to_do: `Wait ${quarantine} s: a voter that has just started or was reset grants no lease until older ones have expired.`,
    };
  if (hasQuorum && status.holds !== undefined)
    return {
      headline: `${host} has no lease, although the voters are reachable`,
      lines: [leaseText(status)],
      what_to_do: `If ${host} crashed during a hold, the extended lease of its previous incarnation is still valid. \`berth confirm-dead ${host}\` ends it.`,
    };
  const hasPins = status.guests.pinned?.some((guest) => guest.host === host) === true;
  return {
    headline: `${host} has no lease; its guests are paused${hasPins ? ", except the pinned ones" : ""}`,
    lines: [leaseText(status), "protected guests on this host stay paused until quorum returns"],
    what_to_do: `${host} reaches ${lease.voters_heard} of ${formatCount(lease.voters_total, "voter")}: check the network between them. These guests may already have failed over.${hasQuorum ? "" : ` ${lostQuorumRemedy}`}`,
  };
}

export function noSpareVoter({ status }: FindingInput): FindingResult | undefined {
  const { voters = [], voters_needed: needed, voters_without_vote: withoutVote = [] } = status.lease;
  const lost = status.hosts
    .filter(({ name, state }) => voters.includes(name) && state !== "up")
    .map(({ name }) => name);
  const waiting = withoutVote.filter((name) => !lost.includes(name));
  const reachable = voters.length - lost.length - waiting.length;
  if (reachable === voters.length) return oneVoter({ status, guests: [] });
  if (reachable > needed) return undefined;
  const causes = [
    ...(lost.length > 0 ? [`${listed(lost)} ${verb(lost, "is", "are")} unreachable`] : []),
    ...(waiting.length > 0 ? [`${listed(waiting)} ${verb(waiting, "waits", "wait")} for a new vote`] : []),
  ];
  const count = `${causes.join(", and ")}: ${reachable} of ${formatCount(voters.length, "voter")} ${reachable === 1 ? "is" : "are"} left, and ${needed} are needed`;
  if (reachable < needed && status.holds?.some(({ subject }) => subject === "fleet") === true)
    return { headline: "No quorum: guests run until the hold ends", lines: [count] };
  // Without a quorum, a host with guests reports NO_LEASE. A witness needs no lease, so it reports the loss here.
  if (reachable < needed)
    return status.hypervisor_host
      ? undefined
      : {
          headline: `${status.host} cannot reach a quorum`,
          lines: [count, "guests are paused, unless the other voters still reach each other"],
          level: "now",
          what_to_do: `Check the network of ${status.host}, or bring a voter back. ${lostQuorumRemedy}`,
        };
  return {
    headline: "One more voter failure would lose quorum",
    lines: [count],
    ...(lost.length === 0 && { what_to_do: awaitNewVote }),
  };
}

/** Notes that a fleet of two hosts has a single voter. That is a permanent condition, so it is only informational. */
function oneVoter({ status }: FindingInput): FindingResult | undefined {
  const [voter] = status.lease.voters ?? [];
  const runsGuests = status.hosts.filter(({ hypervisor }) => hypervisor);
  const others = runsGuests.filter(({ name }) => name !== voter).map(({ name }) => name);
  if (status.lease.voters_total !== 1 || status.hosts.length !== 2 || others.length !== 1) return undefined;
  return {
    headline: `If ${voter} fails, the guests of ${others[0]} pause too`,
    lines: [`${voter} is the only voter`],
    what_to_do: "Add a witness on any third machine: run `berth token create`, then `berth witness` on that machine.",
    level: "note",
    isQuiet: true,
  };
}

const isOutdated = ({ state }: HostItem): boolean => state === "incompatible";
const isUnreachable = (host: HostItem): boolean => host.state !== "up" && !isOutdated(host);
/** Other hosts still reach the host, and enough time has passed for their reports to be current. */
export const isLinkBroken = (host: HostItem): boolean =>
  isUnreachable(host) && host.heard_by.length > 0 && (host.age_seconds ?? 0) >= peerReportSeconds;

export function missingAgents({ status }: FindingInput): FindingResult | undefined {
  const hosts = status.hosts.filter((host) => host.on_standby);
  const names = hosts.map(({ name }) => name);
  const first = (hosts.find((host) => host.stopped_guests !== undefined) ?? hosts[0])?.name;
  if (first === undefined) return undefined;
  const stopped = hosts.flatMap((host) => host.stopped_guests ?? []);
  const outage = stopped.length === 0 ? "" : `, and ${listed(stopped)} ${verb(stopped, "has", "have")} stopped`;
  return {
    headline: `${listed(names)} ${verb(names, "has", "have")} no agent${outage}`,
    lines: hosts.map(standbyText),
    on: first,
    command: "journalctl -u berth-agent -n 50",
    ...(stopped.length > 0 && {
      guests: stopped,
      what_to_do: `Repair the agent on ${first} and start it, which restarts the stopped guests. They also fail over once other hosts can take all of its unpinned guests. \`systemctl stop berth-agent\` there forces that, and pauses those that no host takes.`,
    }),
  };
}

function standbyText({ name, stopped_guests: stopped, unplaced_guests: unplaced }: HostItem): string {
  const kept = `the agent of ${name} is down: its standby keeps the lease`;
  if (stopped === undefined) return `${kept}, and its guests run unmanaged`;
  const why = unplaced === undefined ? "" : `; no other host can take ${listed(unplaced)}`;
  return `${kept}, and ${listed(stopped)} ${verb(stopped, "has", "have")} stopped there${why}`;
}

export function outdatedHosts({ status }: FindingInput): FindingResult | undefined {
  const names = status.hosts.filter(isOutdated).map(({ name }) => name);
  const [first] = names;
  if (first === undefined) return undefined;
  return {
    headline: `${listed(names)} ${verb(names, "runs", "run")} a release that is too old`,
    lines: names.map((name) => `${name} gets no votes, leases or commands from ${status.host}`),
    on: first,
    command: "berth --version",
  };
}

export function unreachableHosts({ status }: FindingInput): FindingResult | undefined {
  const gone = status.hosts.filter((host) => isUnreachable(host) && !isLinkBroken(host) && !host.on_standby);
  const explained = new Set(
    status.hosts.filter((host) => isLinkBroken(host) || host.on_standby || isOutdated(host)).map(({ name }) => name),
  );
  // Drop the "reachable from" suffix: those reports date from before the host became unreachable.
  const suffixes = new Map(gone.map(({ name, heard_by }) => [name, reachableFromText(heard_by)]));
  const reasons = status.unheard
    .filter(({ host }) => !explained.has(host))
    .map(({ host, reason }) => reason.replace(suffixes.get(host) ?? "", ""));
  const lines = [...reasons, ...isolationLines(status)];
  if (lines.length === 0) return undefined;
  const names = gone.map(({ name }) => name);
  const [first] = gone;
  return {
    headline: unreachableHeadline(status, names),
    lines: [...lines, ...uncertainPorts(status, names)],
    ...(names.length > 1 && {
      what_to_do: "Several hosts are unreachable: check the network and firewalls first. They rejoin automatically.",
    }),
    ...(first !== undefined && { command: reachCommand(first) }),
    ...withoutConnection(status, gone, reasons),
  };
}

/** A host without a quorum may be the one that is cut off, so its headline begins with its own name. */
function unreachableHeadline(status: FindingInput["status"], names: readonly string[]): string {
  const { host } = status;
  if (names.length === 0) return `${host} cannot reach any other host`;
  if (!reachesQuorum(status)) return `${host} cannot reach ${listed(names)}`;
  return `${listed(names)} ${verb(names, "is", "are")} unreachable`;
}

/** Replaces the advice for dead hosts if leases show that only TCP fails, at this host or at all unreachable ones. */
function withoutConnection(
  status: FindingInput["status"],
  gone: readonly HostItem[],
  reasons: readonly string[],
): Partial<FindingResult> {
  const here = status.hosts.filter((host) => host.self && host.lease_extended);
  const hosts = here.length > 0 ? here : gone;
  if (hosts.length === 0 || !hosts.every((host) => host.lease_extended)) return {};
  const names = hosts.map(({ name }) => name);
  const headline = `${listed(names)} ${verb(names, "keeps its lease, but has", "keep their leases, but have")} no peer connection`;
  return {
    headline,
    lines: [headline, ...reasons, ...uncertainPorts(status, names)],
    what_to_do: restoreConnection,
    on: names[0] ?? status.host,
    command: "berth doctor",
  };
}

/** Suggests the quickest command to tell a dead host from a dead agent. */
function reachCommand({ name, addresses }: HostItem): string {
  const address = /^\/(?:ip[46]|dns[46]?)\/([\w.:-]+)/.exec(addresses[0] ?? "")?.[1];
  return address === undefined ? `berth describe host/${name}` : `ping -c 3 ${address}`;
}

/** Finds broken links between hosts that are both alive. No guest fails over because of those. */
export function cutLinks({ status }: FindingInput): FindingResult | undefined {
  const cut = status.hosts.filter(isLinkBroken);
  if (cut.length === 0) return undefined;
  const names = cut.map(({ name }) => name);
  return {
    headline: `${status.host} and ${listed(names)} cannot reach each other`,
    lines: [...cut.map(({ state_reason: reason, name }) => reason ?? name), ...uncertainPorts(status, names)],
    command: `berth peers`,
  };
}

/** A host that was removed while away is refused by all peers without a reason, which looks like a partition. */
function isolationLines({ host, hosts, peers, fleet, up_seconds }: FindingInput["status"]): readonly string[] {
  const isExplained = hosts.some((each) => each.on_standby || isOutdated(each));
  if (peers.total === 0 || peers.up > 0 || up_seconds < aloneSeconds || isExplained) return [];
  return [
    `no other host is reachable: ${host} is partitioned, the hosts have new addresses, another machine uses its key, or it was removed from fleet ${fleet}`,
    "if addresses changed, set `peer_addresses` on each host to the address of the host with the fleet key; the agents discover the others",
    `run \`berth fleet members\` on another host to check whether ${host} is still a member before you leave the fleet`,
  ];
}

function isKeyAlone({ code }: FindingInput["status"]["troubles"][number]): boolean {
  return code === "FLEET_KEY_ALONE";
}

/** If the only copy of the fleet key is lost, the membership can never change again. */
export function fleetKeyAlone({ status: { troubles = [] } }: FindingInput): FindingResult | undefined {
  const owner = troubles.find(isKeyAlone);
  if (owner === undefined) return undefined;
  return {
    headline: `The fleet key is on the disk of ${owner.host} only`,
    lines: [`${owner.host} has the only copy`],
    on: owner.host,
    command: "berth fleet key export FILE",
  };
}

function isHoldback({ code }: FindingInput["status"]["troubles"][number]): boolean {
  return code === "WRITES_HELD_BACK";
}

export function writesHeldBack({ status: { troubles = [] } }: FindingInput): FindingResult | undefined {
  const problems = troubles.filter(isHoldback);
  if (problems.length === 0) return undefined;
  const names = [...new Set(problems.map(({ host }) => host))];
  return {
    headline: `${listed(names)} ${verb(names, "holds", "hold")} writes back from the storage`,
    lines: problems.map(({ host, text }) => `${host}: ${text}`),
  };
}

export function hostProblems({ status: { troubles = [] } }: FindingInput): FindingResult | undefined {
  const others = troubles.filter((problem) => !isKeyAlone(problem) && !isHoldback(problem));
  if (others.length === 0) return undefined;
  const names = [...new Set(others.map(({ host }) => host))];
  return {
    headline: `${listed(names)} ${verb(names, "reports", "report")} a problem`,
    lines: [...Map.groupBy(others, ({ text }) => text)].map(([text, group]) => {
      return `${group.map(({ host }) => host).join(", ")}: ${text}`;
    }),
  };
}

/** Lists the conditions that weaken split-brain protection on this host and its reachable peers. */
export function weakenedProtection({ status }: FindingInput): FindingResult | undefined {
  const pairs = status.hosts
    .filter(({ state }) => state === "up")
    .flatMap(({ name, degraded }) => degraded.map((reason) => ({ name, reason })));
  const reasons = [...Map.groupBy(pairs, ({ reason }) => reason)].map(([reason, group]) => {
    return `${group.map(({ name }) => name).join(", ")}: ${reason}`;
  });
  const lines = [...reasons, ...gossipSides(status)];
  if (lines.length === 0) return undefined;
  const names = [...new Set(pairs.map(({ name }) => name))];
  const where = names.length === 0 ? "" : ` on ${listed(names)}`;
  return { headline: `Split-brain protection is weakened${where}`, lines };
}

/** In gossip mode, an unreachable host may run its own copy of a guest. */
function gossipSides({ guests, hosts }: FindingInput["status"]): readonly string[] {
  const unreachable = hosts.filter(({ state, hypervisor }) => state !== "up" && hypervisor).map(({ name }) => name);
  if (unreachable.length === 0) return [];
  return atMost(
    guests.gossip_mode.map((guest) => `${guest}: gossip mode, so ${unreachable.join(", ")} may run it as well`),
  );
}

export function unresponsiveHypervisors({ status }: FindingInput): FindingResult | undefined {
  const { hypervisor, host, hypervisor_host: runsGuests } = status;
  const others = status.hosts.filter(({ self, hypervisor_up: up, state }) => !self && state === "up" && up === false);
  const isDownHere = runsGuests && !hypervisor.up;
  const names = [...(isDownHere ? [host] : []), ...others.map(({ name }) => name)];
  const [first] = names;
  if (first === undefined) return undefined;
  return {
    headline: `The hypervisor of ${listed(names)} is not responding`,
    lines: [
      ...(isDownHere ? [hypervisor.problem ?? "reason unknown"] : []),
      ...others.map(({ name }) => `reported by ${name}`),
    ],
    on: first,
    command: "berth doctor",
  };
}

export function deadMan({ status }: FindingInput): FindingResult | undefined {
  const { dead_man: sign, lease, hypervisor_host: runsGuests, host } = status;
  // The dead-man gets its first deadline only once the agent has a policy and a list of domains.
  const hasDeadline = status.policy.generation > 0 && status.hypervisor.age_seconds !== null;
  const isOverdue = lease.held && sign.expired === true && hasDeadline;
  if (!runsGuests || (sign.sign === "alive" && !isOverdue)) return undefined;
  return {
    headline: `The dead-man of ${host} ${sign.sign === "alive" ? "is stopping its guests" : `is ${sign.sign}`}`,
    lines: [deadManText(status)],
    on: host,
    command: "systemctl status berth-dead-man",
  };
}

export function cordoned({ status }: FindingInput): FindingResult | undefined {
  const names = status.hosts.filter((host) => host.cordoned).map(({ name }) => name);
  if (names.length === 0) return undefined;
  return {
    headline: `${listed(names)} ${verb(names, "is", "are")} cordoned`,
    lines: names.map((name) => `${name} keeps its guests and accepts no new ones until \`berth uncordon ${name}\``),
    isQuiet: true,
  };
}

/** A completed drain is intentional and only a note. */
export function draining({ status, guests: items }: FindingInput): FindingResult | undefined {
  const others = status.hosts.filter(({ draining: drains, self }) => !self && drains === true);
  const busy = others.filter(({ guests }) => (guests ?? 0) > 0);
  const here = status.draining
    ? ["this host is moving its guests away and accepts none; `berth undrain` ends the drain"]
    : [];
  const lines = [
    ...here,
    ...others.map(({ name, guests }) =>
      guests ? `${name} is draining; ${guests} left` : `${name} is drained, and takes no guest after a failure`,
    ),
  ];
  if (lines.length === 0) return undefined;
  const waiting = new Map(items.flatMap(({ name, here }) => (here?.drain_waits ? [[name, here.drain_waits]] : [])));
  if (status.draining && waiting.size > 0)
    return {
      headline: `the drain of ${status.host} waits for ${listed([...waiting.keys()])}`,
      lines: [...[...waiting].map(([name, why]) => `${name} stays here: ${why}`), ...lines],
      guests: [...waiting.keys()],
      level: "today",
      what_to_do:
        "It continues when a host can take them. `berth release GUEST` restarts one elsewhere, `berth drain --anyway` accepts that they are down, and `berth undrain` keeps them.",
    };
  const left = status.hosts.find(({ self }) => self)?.guests ?? 0;
  const isBusy = busy.length > 0 || (status.draining && left > 0);
  const names = [...(status.draining ? [status.host] : []), ...(isBusy ? busy : others).map(({ name }) => name)];
  return {
    headline: `${listed(names)} ${verb(names, "is", "are")} ${isBusy ? "draining" : "drained"}`,
    lines,
    level: isBusy ? "itself" : "note",
    isQuiet: !status.draining,
  };
}
