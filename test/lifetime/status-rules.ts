/** Compares what the agents say with the model and the processes. */
import type { EventItem, GuestItem } from "@berth/agent/status/items/status-items";
import { guestNames, hostNames, type Model } from "./oracle/model.ts";
import type { Report } from "./oracle/oracle.ts";
import type { Site } from "./site/site.ts";

/** Returns the guests whose failover the status page calls ready. */
export async function promisedSurvivors(site: Site, host: string): Promise<string[]> {
  const rows = (await site.api(host, "/")).output.split("<tr");
  return guestNames.filter((name) => rows.some((row) => row.includes(`>${name}</a>`) && row.includes(">ready<")));
}

/** Describes where the reachable hosts still differ from each other or from the facts. */
export async function disagreements(site: Site, model: Model): Promise<string[]> {
  const hosts = hostNames.filter((host) => host !== model.fault?.host);
  const statuses = await Promise.all(hosts.map((host) => site.status(host)));
  const voters = model.hasOneVoter || model.fault?.kind === "removed" ? 1 : 3;
  const found: string[] = [];
  const policies = new Set(statuses.flatMap(({ hypervisor_host, policy }) => (hypervisor_host ? policy.digest : [])));
  if (policies.size > 1) found.push("the hosts follow different policies");
  if (new Set(statuses.map(({ lease }) => lease.config_number)).size > 1) found.push("the hosts know different voters");
  for (const { host, lease, hypervisor_host, ...status } of statuses) {
    if (lease.voters_total !== voters) found.push(`${host} counts ${lease.voters_total} voters`);
    if (voters === 3 && !lease.voter?.active) found.push(`${host} has no vote`);
    if (!hypervisor_host) continue;
    if (!lease.held) found.push(`${host} has no lease`);
    for (const name of hosts) {
      const peer = status.hosts.find((each) => each.name === name);
      if (peer?.state !== "up") found.push(`${host} does not reach ${name}`);
      else if (peer.hypervisor && peer.draining !== model.drained.has(name))
        found.push(`${host} is wrong about the drain of ${name}`);
    }
    const items = await site.list<GuestItem>(host, "guests");
    for (const [name, guest] of model.guests) {
      const place = site.runningCopy(name)?.host;
      if (model.busy.has(name) || (place !== undefined && !hosts.includes(place))) continue;
      const shown = items.find(
        (item) => item.name === name && item.state === "running" && hosts.includes(item.host ?? ""),
      );
      if (shown?.host !== place) found.push(`${host} shows ${name} on ${shown?.host}, but it runs on ${place}`);
      if (guest.isUnpromised) continue;
      if (shown && shown.owner !== place) found.push(`${host} shows ${shown.owner} as the owner of ${name}`);
      const needsPin = guest.terms.hostClass === host && !model.isPreviousRelease;
      if (place === host && needsPin && !status.guests.pinned?.some((pin) => pin.name === name))
        found.push(`${name} is not pinned`);
      const isExplained = status.findings?.some(({ guests }) => guests.includes(name)) || model.held.size > 0;
      if (!place && model.shouldRun(guest) && !isExplained) found.push(`${name} is off, and ${host} does not say why`);
    }
  }
  const moves = await Promise.all(model.availableHypervisors.map((host) => site.moves(host)));
  return [...found, ...moves.flat().map((guest) => `${guest} is still moving`)];
}

/** Checks that status gives no false comfort. */
export async function checkFindings(site: Site, model: Model, report: Report): Promise<void> {
  for (const host of model.availableHypervisors) {
    const { findings = [] } = await site.status(host);
    for (const [name, guest] of model.guests) {
      const about = findings.filter(({ guests }) => guests.includes(name));
      const isStranded = guest.isPinned && model.isOutOfReach(guest);
      if (isStranded && about.some(({ what_to_do }) => what_to_do.startsWith("No action")))
        report("status", `${host} says that ${name} needs no action, but it is pinned to a lost host`);
      const lacksHost = guest.isRunning && guest.terms.hostClass === "any" && model.candidates(guest).length < 2;
      const isNoted = about.length > 0 || findings.some(({ code }) => code === "DRAINING");
      if (lacksHost && model.drained.size > 0 && !model.fault && !isNoted)
        report("status", `${host} does not mention the drain that leaves ${name} without a failover host`);
    }
  }
}

/** No step runs a guest twice, and only snapshots and a manual rename change a domain without policy. */
export async function checkEvents(site: Site, model: Model, since: Date, report: Report): Promise<void> {
  const isGroundless = ({ code, guest = "" }: EventItem) =>
    code === "DUPLICATE_GUEST" ||
    (code === "DEFINITION_REVERTED" && !model.busy.has(guest) && !model.guests.get(guest)?.hasDrifted);
  for (const host of hostNames.filter((name) => name !== model.fault?.host))
    for (const event of await site.list<EventItem>(host, `events?since=${since.toISOString()}`))
      if (isGroundless(event)) report("false alarm", `${host} has logged ${event.code}: ${event.text}`);
}

/** Starts the guests that wait because every host has lost its records, if status names the command for that. */
export async function acceptUnprovenGuests(site: Site, model: Model): Promise<void> {
  for (const [name, guest] of model.guests) {
    const [host] = model.candidates(guest);
    const reason = guest.isUnproven ? "was rebuilt" : guest.followsLostRecord && "that record has not reached";
    if (!reason || !model.shouldRun(guest) || host === undefined) continue;
    const lines = (await site.status(host).catch(() => undefined))?.findings?.flatMap(({ lines }) => lines) ?? [];
    const isAsked = lines.some((line) => line.includes(`berth accept-data ${name}`) && line.includes(reason));
    if (isAsked && (await site.berth(host, `accept-data ${name} --yes`)).code === 0)
      Object.assign(guest, { isUnproven: false, followsLostRecord: false });
  }
}

/** Follows the manual for a guest whose class excludes the only host with its snapshots, if status says so. */
export async function giveUpSnapshots(site: Site, model: Model): Promise<void> {
  for (const [name, guest] of model.guests) {
    const [host] = model.candidates(guest);
    if (model.firstStart(guest) !== "needs accept-data" || !model.shouldRun(guest) || host === undefined) continue;
    const lines = (await site.status(host).catch(() => undefined))?.findings?.flatMap(({ lines }) => lines) ?? [];
    const reason = `${guest.snapshotHost} has its UEFI variables, TPM state or snapshots`;
    if (!lines.some((line) => line.startsWith(name) && line.includes(reason))) continue;
    if ((await site.berth(host, `accept-data ${name} --yes`)).code === 0) guest.snapshots.clear();
  }
}

/** Runs the remedies that status prints as complete commands, and describes what still needs attention. */
export async function followRemedies(site: Site, model: Model): Promise<string[]> {
  const open: string[] = [];
  for (const host of model.availableHypervisors) {
    const { findings = [], jobs = [] } = await site.status(host);
    // These are the documented results of a moved disk and of an empty fleet.
    const faults = findings.filter(
      ({ level, code }) => level !== "note" && !["POLICY_DRIFTED", "NO_POLICY"].includes(code),
    );
    for (const { code, lines, what_to_do, command, on = host } of faults) {
      open.push(`${host} reports ${code}: ${lines.join("; ")}`);
      const advice = [...lines, what_to_do, `\`${command}\``].join(" ");
      const remedies = advice.match(/(?<=`berth )(?:cancel|retry|undrain|uncordon|maintain --release)[^`A-Z]*(?=`)/g);
      for (const line of new Set(remedies)) if (!line.includes("--force")) await site.berth(on, line);
    }
    open.push(...jobs.map(({ command, state }) => `the job "${command}" is ${state}`));
  }
  return open;
}
