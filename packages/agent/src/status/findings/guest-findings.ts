import { operands, shellWord } from "@berth/model";
import type { GuestItem } from "../items/status-items.ts";
import { blockedText, isBlocked } from "../views/failover-text.ts";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

export function runsTwice({ status, guests }: FindingInput): FindingResult | undefined {
  const names = status.guests.duplicates;
  if (names.length === 0) return undefined;
  const twice = Map.groupBy(
    guests.filter(({ duplicate }) => duplicate),
    ({ name }) => name,
  );
  const copies = names.map((name) => twice.get(name) ?? []);
  const lines = copies.map((same, index) => `${names[index]}${same.length === 0 ? "" : `: ${whereText(same)}`}`);
  const [first = []] = copies;
  const stray = first.find(({ host, owner }) => host !== owner);
  const where = names.length === 1 && first.length > 0 ? `: on ${listed(first.map(({ host }) => host ?? ""))}` : "";
  // Gossip mode favors availability, and stops the second copy automatically.
  const endsItself = copies.every((same) => same.length > 0 && same.every(({ mode }) => mode === "gossip"));
  return {
    headline: `${listed(names)} ${verb(names, "runs", "run")} on more than one host${where}`,
    lines: atMost(lines),
    guests: names,
    ...(endsItself
      ? {
          level: "itself" as const,
          what_to_do: "No action needed: in gossip mode one of the copies stops automatically.",
        }
      : stray !== undefined &&
        stray.host !== null && { on: stray.host, command: `virsh suspend ${operands(stray.name)}` }),
  };
}

function whereText(copies: readonly GuestItem[]): string {
  const owner = copies[0]?.owner ?? null;
  const owned = owner === null ? "no host owns it" : `${owner} owns it`;
  return `on ${listed(copies.map(({ host }) => host ?? ""))}; ${owned}`;
}

/** Guests with the same UUID, as after copying a definition manually, may well share a disk. */
export function sharesUuid({ guests }: FindingInput): FindingResult | undefined {
  const running = guests.filter(({ state, uuid }) => state === "running" && uuid !== "");
  const named = new Map<string, string>();
  for (const { uuid, name } of running) named.set(uuid, name);
  const shared = new Set(running.filter(({ uuid, name }) => named.get(uuid) !== name).map(({ uuid }) => uuid));
  const groups = [
    ...Map.groupBy(
      running.filter(({ uuid }) => shared.has(uuid)),
      ({ uuid }) => uuid,
    ),
  ];
  if (groups.length === 0) return undefined;
  const lines = groups.map(([uuid, same]) => {
    return `${uuid}: ${listed(same.map(({ name, host }) => `${name} on ${host}`))}`;
  });
  const names = groups.flatMap(([, same]) => same.map(({ name }) => name));
  return {
    headline: `${listed(names)} have the same UUID`,
    lines: atMost(lines),
    guests: names,
  };
}

export function crashes({ guests }: FindingInput): FindingResult | undefined {
  return conditionFinding(
    guests.filter(({ condition }) => condition === "crashing" || condition === "crashed"),
    ["keeps crashing", "keep crashing"],
  );
}

export function lacksDisk({ guests }: FindingInput): FindingResult | undefined {
  const copies = guests.filter(({ condition }) => condition === "io-error");
  if (copies.every(({ state }) => state !== "running"))
    return conditionFinding(copies, ["is paused by an I/O error", "are paused by I/O errors"]);
  const found = conditionFinding(copies, ["cannot write to its disk", "cannot write to their disks"]);
  return (
    found && {
      ...found,
      title: "Guests whose writes fail",
      what_to_do: "Check that the host has access to the storage. Each line says what happens to the guest.",
    }
  );
}

export function lacksUplink({ guests }: FindingInput): FindingResult | undefined {
  return conditionFinding(
    guests.flatMap((copy) => (copy.dead_uplink === undefined ? [] : { ...copy, condition_reason: copy.dead_uplink })),
    ["has lost its network uplink", "have lost their network uplink"],
  );
}

export function hasUnknownState({ guests }: FindingInput): FindingResult | undefined {
  const found = conditionFinding(
    guests.filter((copy) => copy.condition === "state-unknown" && copy.protected),
    ["is in an unknown state", "are in an unknown state"],
  );
  return found && { ...found, command: `berth explain guest/${found.guests?.[0]}` };
}

export function unresponsiveGuests({ guests }: FindingInput): FindingResult | undefined {
  const hung = guests.filter(({ condition }) => condition === "unresponsive");
  const found = conditionFinding(hung, ["does not respond", "do not respond"]);
  return found && { ...found, command: `berth console ${shellWord(hung[0]?.name ?? "")}` };
}

export function silentAgents({ guests }: FindingInput): FindingResult | undefined {
  const why = "it works, but its guest agent no longer answers";
  const copies = guests.flatMap((copy) => (copy.agent_silent ? { ...copy, condition_reason: why } : []));
  const found = conditionFinding(copies, ["has lost its guest agent", "have lost their guest agents"]);
  return found && { ...found, isQuiet: true };
}

function conditionFinding(
  copies: readonly GuestItem[],
  phrases: readonly [one: string, several: string],
): FindingResult | undefined {
  if (copies.length === 0) return undefined;
  const names = copies.map(({ name }) => name);
  return {
    headline: `${listed(names)} ${verb(names, ...phrases)}`,
    lines: atMost(copies.map(({ name, host, condition_reason: why }) => `${name} on ${host}: ${why}`)),
    guests: names,
    command: `berth events ${shellWord(`guest/${names[0]}`)}`,
  };
}

export function isStarting({ state, host, owner, condition, held_until }: GuestItem): boolean {
  return state === "off" && host !== null && host === owner && (condition ?? held_until) === undefined;
}

/** Finds guests that stay outside their host class because no other host can take them. They have no failover. */
export function runsMisplaced({ status }: FindingInput): FindingResult | undefined {
  const found = status.guests.misplaced ?? [];
  if (found.length === 0) return undefined;
  const names = found.map(({ name }) => name);
  return {
    headline: `${listed(names)} ${verb(names, "stays", "stay")} outside ${verb(names, "its", "their")} host class: no other host could take ${verb(names, "it", "them")}`,
    lines: atMost(
      found.map(({ name, host, class: hostClass }) => {
        return `${name}: class ${hostClass} is not defined on ${host}, and no other reachable host could take it`;
      }),
    ),
    guests: names,
    command: `berth explain ${shellWord(`guest/${names[0]}`)}`,
  };
}

/** Guests that policy confines to one host are excluded, because no failover is expected. */
export function noFailover({ guests }: FindingInput): FindingResult | undefined {
  const blocked = [...Map.groupBy(guests, ({ name }) => name)].flatMap(([name, copies]) => {
    const failover = copies[0]?.failover;
    const host = copies.find(({ state }) => state === "running" || state === "paused")?.host ?? null;
    const lasts = isBlocked(failover) && failover.obstacles.some(({ temporary }) => temporary !== true);
    return lasts ? [{ name, host, failover }] : [];
  });
  const [first] = blocked;
  if (first === undefined) return undefined;
  const names = blocked.map(({ name }) => name);
  const lines = blocked.map(
    ({ name, host, failover }) =>
      `${name} ${host === null ? "cannot start" : `cannot leave ${host}`}; ${blockedText(failover)}`,
  );
  return {
    headline: `${listed(names)} ${verb(names, "has", "have")} no failover host`,
    lines: atMost(lines),
    guests: names,
    command: `berth explain guest/${shellWord(first.name)} --on ${first.failover.obstacles[0]?.host}`,
  };
}

export function guestsWithoutStore({ guests }: FindingInput): FindingResult | undefined {
  const copies = guests.filter(({ condition }) => condition === "storage-lost");
  if (copies.length === 0) return undefined;
  const names = copies.map(({ name }) => name);
  return {
    headline: `${listed(names)} ${verb(names, "has lost its", "have lost their")} storage`,
    lines: atMost(copies.map(({ name, host, condition_reason: why }) => `${name} on ${host}: ${why}`)),
    guests: names,
    command: `berth events ${shellWord(`guest/${names[0]}`)}`,
  };
}

export function writesPlainText({ guests }: FindingInput): FindingResult | undefined {
  const found = new Map(guests.flatMap(({ name, plain_overlays: paths }) => (paths ? [[name, paths]] : [])));
  const names = [...found.keys()];
  if (names[0] === undefined) return undefined;
  return {
    headline: `${listed(names)} ${verb(names, "keeps", "keep")} unencrypted data above an encrypted disk`,
    lines: atMost([...found].map(([name, paths]) => `${name}: not encrypted: ${paths.join(", ")}`)),
    guests: names,
    command: `berth snapshot list ${shellWord(`guest/${names[0]}`)}`,
  };
}

export function unreachedStores({ status }: FindingInput): FindingResult | undefined {
  const failing = status.hosts.flatMap(({ name: host, stores = [] }) =>
    stores.flatMap((store) => (store.state === "hangs" || store.state === "lacks" ? { host, ...store } : [])),
  );
  const [first] = failing;
  if (first === undefined) return undefined;
  const hosts = [...new Set(failing.map(({ host }) => host))];
  const stores = new Set(failing.map(({ name }) => name));
  return {
    headline: `${listed(hosts)} cannot reach ${stores.size === 1 ? first.name : `${stores.size} stores`}`,
    lines: atMost(failing.map(({ host, name, reason }) => `${host}: ${name}: ${reason}`)),
    on: first.host,
    command: "berth doctor",
  };
}

export function uncheckedFailover({ guests }: FindingInput): FindingResult | undefined {
  const found = new Map(
    guests.flatMap(({ name, failover }) =>
      failover?.unchecked && failover.ready.length > 0 ? [[name, failover.unchecked]] : [],
    ),
  );
  if (found.size === 0) return undefined;
  const names = [...found.keys()];
  return {
    headline: `${listed(names)} may need something that other hosts lack`,
    lines: atMost([...found].map(([name, elements]) => `${name}: not checked: ${elements.join(", ")}`)),
    guests: names,
    isQuiet: true,
  };
}
