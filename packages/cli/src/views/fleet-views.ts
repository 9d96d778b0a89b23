/** Table layouts for the agent's fleet lists. JSON output passes the items through unchanged. */

import type {
  ClaimItem,
  GuestItem,
  HostItem,
  NetworkItem,
  PeerItem,
  PromiseItem,
} from "@berth/agent/status/items/status-items";
import { failoverText } from "@berth/agent/status/views/failover-text";
import { stoppedText } from "@berth/fleet/membership/stops";
import { formatBytes, formatDuration } from "@berth/model";
import type { ListView } from "../output/list-view.ts";
import type { Column } from "../output/table.ts";

export const fleetGuestView: ListView<GuestItem> = {
  kind: "GuestList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "HOST", cell: ({ host }) => host ?? "-" },
    { title: "STATE", cell: guestState, colored: true },
    { title: "PROMISED", cell: promisedCell },
    { title: "OWNER", cell: ({ owner }) => owner ?? "-" },
    { title: "EPOCH", cell: ({ epoch }) => (epoch === 0 ? "-" : String(epoch)), wide: true },
    { title: "MODE", cell: ({ mode }) => mode ?? "-", wide: true },
    { title: "UUID", cell: ({ uuid }) => uuid || "-", wide: true },
    { title: "PHASE", cell: ({ here }) => here?.phase ?? "-", wide: true },
    { title: "WHY", cell: ({ here }) => here?.reason ?? "-", wide: true },
    { title: "FAILOVER", cell: ({ failover }) => (failover ? failoverText(failover) : "-"), wide: true },
    age(({ age_seconds }) => age_seconds),
    { title: "ADDRESSES", cell: ({ addresses }) => addresses?.join(",") || "-", wide: true },
    { title: "LABELS", cell: ({ labels }) => labels?.join(",") ?? "-", ifAny: true },
    { title: "NOTE", cell: noteCell, ifAny: true },
  ],
  name: ({ name }) => `guest/${name}`,
  json: (item) => item,
};

function noteCell({ note, deletion_protection: isProtected }: GuestItem): string {
  return [isProtected && "(protected)", note].filter(Boolean).join(" ") || "-";
}

export function guestState(guest: GuestItem): string {
  return guest.stopped === undefined ? observedState(guest) : `${observedState(guest)} (${stoppedText(guest.stopped)})`;
}

function observedState({ state, state_reason, duplicate, place, condition, held_until }: GuestItem): string {
  if (place !== undefined && condition !== "state-unknown")
    return `${state === "running" ? "managed" : "unmanaged"} at ${place}`;
  if (state_reason !== undefined) return `${state} (${state_reason})`;
  if (duplicate) return `${state} (twice)`;
  return `${condition ?? state}${held_until === undefined ? "" : " (held)"}`;
}

/** Returns the state that this host's policy promises, or `elsewhere` if only other hosts' policies name the guest. */
function promisedCell({ promised, protected: isProtected }: GuestItem): string {
  return promised ?? (isProtected ? "elsewhere" : "-");
}

export const fleetHostView: ListView<HostItem> = {
  kind: "HostList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "ROLE", cell: ({ role, hypervisor }) => (hypervisor ? role : `${role}, witness`) },
    { title: "STATE", cell: hostState, colored: true },
    { title: "LEASE", cell: ({ leased }) => booleanCell(leased, "held", "none"), colored: true },
    { title: "GUESTS", cell: ({ guests }) => cell(guests) },
    { title: "FREE", cell: ({ memory_free_bytes: free }) => (free === null ? "-" : formatBytes(free)) },
    { title: "VERSION", cell: ({ release }) => release ?? "-" },
    { title: "POLICY", cell: ({ policy_digest }) => policy_digest?.slice(0, 8) || "-" },
    { title: "HYPERVISOR", cell: ({ hypervisor_up }) => booleanCell(hypervisor_up, "up", "down"), wide: true },
    { title: "CPUS", cell: ({ cpus }) => cell(cpus), wide: true },
    {
      title: "MEMORY",
      cell: ({ memory_bytes }) => (memory_bytes === null ? "-" : formatBytes(memory_bytes)),
      wide: true,
    },
    { title: "WEIGHT", cell: ({ weight }) => cell(weight), wide: true },
    { title: "INCARNATION", cell: ({ incarnation }) => cell(incarnation), wide: true },
    {
      title: "CONFIG",
      cell: ({ config_number, profile }) => `${cell(config_number)} ${profile ?? ""}`.trim(),
      wide: true,
    },
    { title: "CLOCK", cell: ({ clock_offset_seconds }) => offset(clock_offset_seconds), wide: true },
    { title: "ADDRESSES", cell: ({ addresses }) => addresses.join(",") || "-", wide: true },
    age(({ age_seconds }) => age_seconds),
  ],
  name: ({ name }) => `host/${name}`,
  json: (item) => item,
};

function hostState({ state, state_reason, draining, cordoned, held_until }: HostItem): string {
  if (state_reason !== undefined) return `${state} (${state_reason})`;
  const notes = [held_until && "held", cordoned && "cordoned", draining && "draining"].filter(Boolean);
  return notes.length === 0 ? state : `${state} (${notes.join(", ")})`;
}

export const claimView: ListView<ClaimItem> = {
  kind: "ClaimList",
  columns: [
    { title: "GUEST", cell: ({ guest }) => guest },
    { title: "OWNER", cell: ({ owner }) => owner ?? "-" },
    { title: "LIVES", cell: ({ owner_state }) => owner_state, colored: true },
    { title: "EPOCH", cell: ({ epoch }) => String(epoch) },
    { title: "INCARNATION", cell: ({ incarnation }) => String(incarnation) },
    { title: "PHASE", cell: ({ phase }) => phase ?? "-" },
    { title: "NEXT", cell: ({ next }) => next ?? "-", wide: true },
    { title: "MODE", cell: ({ mode }) => mode ?? "-", wide: true },
    { title: "RUN", cell: ({ run_id }) => run_id, wide: true },
    { title: "SAYS", cell: ({ said_by }) => said_by, wide: true },
    { title: "WHY", cell: ({ reason }) => reason ?? "-", wide: true },
    age(({ age_seconds }) => age_seconds),
  ],
  name: ({ guest }) => `claim/${guest}`,
  json: (item) => item,
};

export const fleetNetworkView: ListView<NetworkItem> = {
  kind: "NetworkList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "HOST", cell: ({ host }) => host },
    { title: "STATE", cell: ({ state }) => state, colored: true },
    { title: "PROMISED", cell: ({ promised }) => promised ?? "-" },
    { title: "AUTOSTART", cell: ({ autostart }) => booleanCell(autostart, "yes", "no") },
    { title: "PERSISTENT", cell: ({ persistent }) => booleanCell(persistent, "yes", "no"), wide: true },
    { title: "UUID", cell: ({ uuid }) => uuid ?? "-", wide: true },
    age(({ age_seconds }) => age_seconds),
  ],
  name: ({ name }) => `network/${name}`,
  json: (item) => item,
};

export const fleetPromiseView: ListView<PromiseItem> = {
  kind: "PromiseList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "TYPE", cell: ({ type }) => type },
    { title: "STATE", cell: ({ state }) => state },
    { title: "CLASS", cell: ({ class: hostClass }) => hostClass },
    { title: "MATCHES", cell: holdsOn },
    { title: "NOW", cell: ({ now }) => now },
    { title: "PASS", cell: ({ outcome }) => outcome ?? "-", colored: true },
    { title: "PENDING", cell: ({ pending }) => (pending.length === 0 ? "-" : String(pending.length)) },
    { title: "WHY", cell: ({ reason }) => reason || "-", wide: true },
    { title: "PLACE", cell: ({ place }) => place, wide: true },
    age(({ age_seconds }) => age_seconds),
  ],
  name: ({ name, kind }) => `${kind}/${name}`,
  json: (item) => item,
};

function holdsOn({ kind, holds_on, holds_here }: PromiseItem): string {
  if (kind === "guest") return holds_on.join(",") || "no reachable host";
  return holds_here ? "here" : "not here";
}

export const peerView: ListView<PeerItem> = {
  kind: "PeerList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "ROLE", cell: ({ role }) => role },
    { title: "STATE", cell: ({ state }) => state, colored: true },
    { title: "SINCE", cell: ({ state_age_seconds }) => formatDuration(state_age_seconds) },
    { title: "RTT", cell: ({ round_trip_seconds: trip }) => (trip === null ? "-" : `${milliseconds(trip)}ms`) },
    { title: "VERSION", cell: ({ release }) => release ?? "-" },
    { title: "CLOCK", cell: ({ clock_offset_seconds }) => offset(clock_offset_seconds) },
    { title: "HEARS", cell: reachableCell },
    { title: "QUEUED", cell: ({ queued_bytes }) => formatBytes(queued_bytes), wide: true },
    { title: "FEATURES", cell: ({ features }) => features.join(",") || "-", wide: true },
    { title: "ADDRESSES", cell: ({ addresses }) => addresses.join(",") || "-", wide: true },
    { title: "HEARD", cell: ({ heard_age_seconds: heard }) => (heard === null ? "never" : formatDuration(heard)) },
  ],
  name: ({ name }) => `host/${name}`,
  json: (item) => item,
};

function reachableCell({ hears: peers }: PeerItem): string {
  if (peers.length === 0) return "-";
  const unreachable = peers.filter(({ up }) => !up).map(({ host }) => host);
  if (unreachable.length === peers.length) return "none";
  return unreachable.length === 0 ? "all" : `all but ${unreachable.join(" ")}`;
}

function age<T>(seconds: (item: T) => number | null): Column<T> {
  return {
    title: "AGE",
    cell: (item) => {
      const exact = seconds(item);
      return exact === null ? "-" : formatDuration(exact);
    },
  };
}

function cell(value: number | null): string {
  return value === null ? "-" : String(value);
}

function booleanCell(value: boolean | null, yes: string, no: string): string {
  if (value === null) return "-";
  return value ? yes : no;
}

/** Formats a peer's clock offset. Up to one second counts as equal, because message latency limits the precision. */
function offset(seconds: number | null): string {
  if (seconds === null) return "-";
  if (Math.abs(seconds) <= 1) return "same";
  return `${seconds > 0 ? "+" : "-"}${formatDuration(Math.abs(seconds))}`;
}

function milliseconds(exact: number): string {
  const ms = exact * 1000;
  return ms < 10 ? ms.toFixed(1) : String(Math.round(ms));
}
