import { type FleetSpec, nodeName } from "../world/fleet-spec.ts";
import { type Fault, type FaultKind, type FaultShapes, forEverMs } from "./faults.ts";

interface Names {
  host(node: number): string;
  hosts(nodes: readonly number[]): string;
  guest(index: number): string;
}

const directions = { in: "from", out: "to", both: "from and to" } as const;

const texts: { readonly [K in FaultKind]: (fault: FaultShapes[K], names: Names) => string } = {
  partition: (f, n) =>
    `network partition: ${n.hosts(f.side)} on one side, the rest on the other, for ${seconds(f.forMs)}`,
  "one-way": (f, n) => `${n.host(f.to)} receives nothing from ${n.host(f.from)}, for ${seconds(f.forMs)}`,
  deaf: (f, n) => `${n.host(f.host)} can send but not receive, for ${seconds(f.forMs)}`,
  mute: (f, n) => `${n.host(f.host)} can receive but not send, for ${seconds(f.forMs)}`,
  outage: (f) => `the whole network is down, for ${seconds(f.forMs)}`,
  "storage-cut": (f, n) =>
    `the guests' storage ${f.probesOnly ? "fails the probes of" : "is unreachable from"} ${n.hosts(f.hosts)}, for ${seconds(f.forMs)}`,
  "network-reload": (f, n) =>
    `a reload of the network removes the routing rules of ${n.host(f.host)}, for ${seconds(f.forMs)}`,
  weather: (f) =>
    `degraded network for ${seconds(f.forMs)}: ${percent(f.loss)} lost, ${percent(f.duplicate)} duplicated, ${percent(f.late)} delayed by up to ${seconds(f.lateMs)}`,
  delay: (f, n) =>
    `messages of ${n.host(f.host)} are delayed by ${seconds(f.outMs)} outbound and ${seconds(f.inMs)} inbound, for ${seconds(f.forMs)}`,
  "agent-crash": (f, n) => `the agent of ${n.host(f.host)} crashes and stays down for ${seconds(f.forMs)}`,
  "agent-stall": (f, n) => `the main thread of the agent of ${n.host(f.host)} is blocked for ${seconds(f.forMs)}`,
  "streams-lost": (f, n) => `only datagrams reach and leave ${n.host(f.host)} for ${seconds(f.forMs)}`,
  blocked: (f, n) =>
    `a firewall on ${n.host(f.host)} drops ${f.protocol.toUpperCase()} ${directions[f.direction]} ${f.peer === undefined ? "all hosts" : n.host(f.peer)}, for ${seconds(f.forMs)}`,
  "mistaken-confirm-dead": (f, n) => `an operator on ${n.host(f.on)} takes ${n.host(f.host)} for dead`,
  "agent-stop": (f, n) => `the agent of ${n.host(f.host)} is stopped (SIGSTOP) for ${seconds(f.forMs)}`,
  "deadman-stop": (f, n) => `the dead-man of ${n.host(f.host)} is stopped for ${seconds(f.forMs)}`,
  "agent-restart": (f, n) => `the agent of ${n.host(f.host)}, and with it its voter, restarts`,
  "wipe-disk": (f, n) =>
    f.isReinstalled
      ? `${n.host(f.host)} is reinstalled with a new key, which takes ${seconds(f.forMs)}`
      : `the disk of ${n.host(f.host)} is replaced by an empty one; the agent is down for ${seconds(f.forMs)}`,
  "slow-disk": (f, n) => `each sync on ${n.host(f.host)} takes ${seconds(f.slowMs)} longer, for ${seconds(f.forMs)}`,
  "slow-requests": (f, n) =>
    `each request to the voter on ${n.host(f.host)} takes ${seconds(f.requestMs)}${f.stallMs ? `, after a stall of ${seconds(f.stallMs)}` : ""}, for ${seconds(f.forMs)}`,
  "power-loss": (f, n) =>
    f.forMs < forEverMs
      ? `${n.host(f.host)} loses power; it is up again after ${seconds(f.forMs)}`
      : `${n.host(f.host)} loses power permanently`,
  "fleet-power-cut": (f) =>
    `power cut for the whole fleet; the first host is back after ${seconds(f.forMs)}, each next one ${seconds(f.staggerMs)} later`,
  freeze: (f, n) => `${n.host(f.host)} is suspended for ${seconds(f.forMs)} (its boot-time clock advances)`,
  "libvirtd-restart": (f, n) => `libvirtd of ${n.host(f.host)} restarts and is down for ${seconds(f.forMs)}`,
  "slow-hypervisor": (f, n) =>
    `libvirt calls on ${n.host(f.host)} take ${f.factor} times as long, for ${seconds(f.forMs)}`,
  hang: (f, n) => `every ${f.operation} on ${n.host(f.host)} hangs, for ${seconds(f.forMs)}`,
  unkillable: (f, n) => `the process of ${n.guest(f.guest)} on ${n.host(f.host)} becomes unkillable`,
  "hand-start": (f, n) => `an operator starts ${n.guest(f.guest)} on ${n.host(f.host)} with virsh`,
  "hand-resume": (f, n) => `an operator resumes ${n.guest(f.guest)} on ${n.host(f.host)} with virsh`,
  "hand-suspend": (f, n) => `an operator suspends ${n.guest(f.guest)} on ${n.host(f.host)} with virsh`,
  "hand-save": (f, n) => `an operator saves the memory of ${n.guest(f.guest)} on ${n.host(f.host)} with virsh`,
  "broken-policy": (f, n) => `the policy on ${n.host(f.host)} cannot be read, for ${seconds(f.forMs)}`,
  "reuse-name": (f, n) =>
    `${n.guest(f.guest)} is deleted, and then ${f.restoredOn === undefined ? "created again" : `restored on ${n.host(f.restoredOn)}`}`,
  "assign-names": (f) =>
    `the reused names go to ${f.guests.map((guest) => (guest === null ? "no guest" : `guest ${guest + 1}`)).join(" and ")}${f.deletes ? ", and any other is deleted" : ""}`,
  promise: (f, n) => `policy ${f.promised ? "promises" : "no longer promises"} ${n.guest(f.guest)}`,
  rename: (f, n) => `policy renames ${n.guest(f.guest)} to ${n.guest(f.to)}`,
  mode: (f, n) => `policy now wants ${n.guest(f.guest)} in ${f.mode} mode`,
  policy: (f, n) => `policy now wants ${n.guest(f.guest)} ${f.wanted}`,
  class: (f, n) => `the class of ${n.guest(f.guest)} now matches ${n.hosts(f.hosts) || "no host"}`,
  "add-host": (f, n) => `${n.host(f.host)} joins the fleet`,
  "replace-voter": (f, n) => `an operator replaces voter ${n.host(f.out)} with ${n.host(f.by)}`,
  "change-profile": (f) => `an operator changes the profile to ${f.profile}`,
  drain: (f, n) => `an operator drains ${n.host(f.host)}`,
  undrain: (f, n) => `an operator ends the drain of ${n.host(f.host)}`,
  release: (f, n) => `an operator releases ${n.guest(f.guest)} to ${n.host(f.to)}`,
  move: (f, n) => `an operator live-migrates ${n.guest(f.guest)} to ${n.host(f.to)}`,
  stay: (f, n) => `an operator cancels the migration of ${n.guest(f.guest)}`,
  hold: (f, n) =>
    `an operator on ${n.host(f.host)} ${f.forMs === 0 ? `ends the hold of ${f.subject}` : `holds ${f.subject} for ${seconds(f.forMs)}`}`,
  stop: (f, n) =>
    `an operator on ${n.host(f.host)} ${f.endsMs === 0 ? "starts" : "stops"} ${n.guest(f.guest)}${f.endsMs ? ` for ${seconds(f.endsMs)}` : ""}`,
  "mistaken-fence": (f, n) =>
    `an operator on ${n.host(f.on)} takes ${n.host(f.host)} for dead${f.guest === undefined ? "" : `, to take over ${n.guest(f.guest)}`}`,
  cordon: (f, n) => `an operator cordons ${n.host(f.host)}`,
  uncordon: (f, n) => `an operator ends the cordon of ${n.host(f.host)}`,
  bulk: (f, n) => `a script on ${n.host(f.host)} ${f.command}s every idle guest`,
  "planned-restart": (f, n) =>
    `the agent of ${n.host(f.host)} stops for a planned restart and ${f.fails === true ? "fails to start for" : "starts again after"} ${seconds(f.forMs)}`,
  reboot: (f, n) => `${n.host(f.host)} shuts down cleanly; it is up again after ${seconds(f.forMs)}`,
  "power-off": (f, n) => `an operator powers ${n.host(f.host)} off, for ${seconds(f.forMs)}`,
  "fleet-shutdown": (f, n) =>
    `${n.host(f.host)} shuts the fleet down${f.powersOff ? " and powers it off" : ""}, for ${seconds(f.forMs)}`,
  maintain: (f, n) => `${n.host(f.host)} wants the maintenance slot for ${seconds(f.forMs)}`,
  "guest-crash": (f, n) => `${n.guest(f.guest)} crashes repeatedly, for ${seconds(f.forMs)}`,
  snapshot: (f, n) =>
    `an operator takes an external snapshot of ${n.guest(f.guest)}${f.on ? ` on ${f.on} storage` : ""}`,
  "definition-edit": (f, n) => `an operator changes the description of ${n.guest(f.guest)}`,
  "offline-change": (f, n) =>
    `an operator ${f.what === "disk" ? "moves the disk" : "restores the firmware state"} of ${n.guest(f.guest)} if it is off`,
  "slow-records": (f, n) =>
    `each state record on ${n.hosts(f.hosts)} takes ${seconds(f.slowMs)} longer to write, for ${seconds(f.forMs)}`,
  "failing-records": (f, n) => `state records cannot be written on ${n.hosts(f.hosts)}, for ${seconds(f.forMs)}`,
  "disk-move": (f, n) => `an operator moves the disk of ${n.guest(f.guest)} to ${f.to} storage`,
  "firmware-write": (f, n) => `${n.guest(f.guest)} writes its firmware state`,
  "half-copy": (f, n) => `an operator copies the disk of ${n.guest(f.guest)} back, for ${seconds(f.forMs)}`,
  "stale-copy": (f, n) => `${n.host(f.host)} has a copy of the disk of ${n.guest(f.guest)}, for ${seconds(f.forMs)}`,
  lacks: (f, n) => `${n.host(f.host)} lacks the bridge of ${n.guest(f.guest)}, for ${seconds(f.forMs)}`,
  "link-cut": (f, n) => `the link between the replicas of ${n.guest(f.guest)} is down, for ${seconds(f.forMs)}`,
  "replica-fails": (f, n) => `the disk of ${n.guest(f.guest)} on ${n.host(f.host)} fails, for ${seconds(f.forMs)}`,
  "accept-data": (f, n) => `an operator accepts the data of ${n.guest(f.guest)} on ${n.host(f.host)}`,
  job: (f, n) =>
    `an operator begins a job, ${f.command}, for ${f.guest === undefined ? "a guest without an owner" : n.guest(f.guest)}`,
  "stuck-tools": (f, n) => `the tools of jobs on ${n.host(f.host)} cannot be killed, for ${seconds(f.forMs)}`,
  "damaged-job": (f, n) => `a job's file on ${n.host(f.host)} is damaged, and the agent restarts`,
  "confirm-dead": (f, n) => `an operator confirms that ${n.host(f.host)} is dead`,
  "reset-quorum": (f, n) =>
    `an operator resets the quorum on ${n.host(f.host)}: voters ${n.hosts(f.voters)}; dead: ${n.hosts(f.dead) || "none"}`,
  "host-lost": (f, n) => `${n.host(f.host)} is lost: it loses power and never comes back`,
  clone: (f, n) => `${n.host(f.host)} comes up with a copy of the disk of ${n.host(f.of)}, identity included`,
  "lost-fsync": (f, n) =>
    `the disk of ${n.host(f.host)} acknowledges syncs without persisting them (outside the assumptions)`,
  drift: (f, n) => `the clock of ${n.host(f.host)} runs at ${f.rate} of true time (outside the assumptions)`,
  "both-stopped": (f, n) => `agent and dead-man of ${n.host(f.host)} are both stopped for ${seconds(f.forMs)}`,
  "blind-freeze": (f, n) =>
    `an outer hypervisor pauses ${n.host(f.host)} for ${seconds(f.forMs)}, clocks included (outside the assumptions)`,
};

export function faultText(spec: FleetSpec, fault: Fault): string {
  const host = (node: number): string => nodeName(spec, node);
  const names: Names = {
    host,
    hosts: (nodes) => nodes.map(host).join(" and "),
    guest: (index) => spec.guests[index]?.name ?? `guest ${index}`,
  };
  return (texts[fault.kind] as (fault: Fault, names: Names) => string)(fault, names);
}

function seconds(ms: number): string {
  if (ms >= forEverMs) return "ever";
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}
