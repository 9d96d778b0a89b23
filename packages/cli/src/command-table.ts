import type { Command } from "commander";
import type { Session } from "./core/session.ts";

export interface CommandModule {
  /** Adds the arguments, options, help and action to `command`, which already has its name and summary. */
  define(command: Command, session: Session): void;
}

export const commandGroups = [
  "Inspection commands:",
  "Guest commands:",
  "Policy commands:",
  "Maintenance commands:",
  "Membership commands:",
  "Recovery commands:",
  "Demo commands:",
  "Integration commands:",
  "Alias and service commands:",
] as const;

export interface CommandEntry {
  readonly name: string;
  readonly alias?: string;
  readonly group: (typeof commandGroups)[number];
  readonly summary: string;
  /** Imports the subcommand's module. Only the invoked subcommand is loaded, to keep startup fast. */
  readonly load: () => Promise<CommandModule>;
}

/** Within a group, the help lists the commands in this order. */
export const commandTable: readonly CommandEntry[] = [
  {
    name: "status",
    group: "Inspection commands:",
    summary: "show the health of this host and its fleet",
    load: () => import("./commands/status.ts"),
  },
  {
    name: "get",
    group: "Inspection commands:",
    summary: "list guests, hosts, pools, jobs or other things that the fleet has",
    load: () => import("./commands/get.ts"),
  },
  {
    name: "top",
    group: "Inspection commands:",
    summary: "show the CPU, memory, disk and network use of hosts and guests",
    load: () => import("./commands/top.ts"),
  },
  {
    name: "describe",
    group: "Inspection commands:",
    summary: "show details of a guest, host or network",
    load: () => import("./commands/describe.ts"),
  },
  {
    name: "explain",
    group: "Inspection commands:",
    summary: "explain why a guest does or does not run on a host",
    load: () => import("./commands/explain.ts"),
  },
  {
    name: "events",
    group: "Inspection commands:",
    summary: "show the event log",
    load: () => import("./commands/events.ts"),
  },
  {
    name: "peers",
    group: "Inspection commands:",
    summary: "show connectivity between the fleet's agents",
    load: () => import("./commands/peers.ts"),
  },
  {
    name: "config",
    group: "Inspection commands:",
    summary: "show or check this host's configuration, or change the fleet's",
    load: () => import("./commands/config.ts"),
  },
  {
    name: "version",
    group: "Inspection commands:",
    summary: "show the release of this command and of the running agent",
    load: () => import("./commands/version.ts"),
  },
  {
    name: "audit",
    group: "Inspection commands:",
    summary: "show the audit trail of operator commands on this host",
    load: () => import("./commands/audit.ts"),
  },
  {
    name: "check",
    group: "Policy commands:",
    summary: "check policy files for errors",
    load: () => import("./commands/check.ts"),
  },
  {
    name: "fmt",
    group: "Policy commands:",
    summary: "format policy files",
    load: () => import("./commands/fmt.ts"),
  },
  {
    name: "plan",
    group: "Policy commands:",
    summary: "show what converging would change on this host, and why",
    load: () => import("./commands/plan.ts"),
  },
  {
    name: "converge",
    group: "Policy commands:",
    summary: "apply policy to this host's guests and networks, once",
    load: () => import("./commands/converge.ts"),
  },
  {
    name: "new",
    group: "Guest commands:",
    summary: "create a guest from a cloud image or an installer",
    load: () => import("./commands/new.ts"),
  },
  {
    name: "import",
    group: "Policy commands:",
    summary: "generate policy from this host's existing guests, or convert an OVA",
    load: () => import("./commands/import.ts"),
  },
  {
    name: "policy",
    group: "Policy commands:",
    summary: "deploy policy to the fleet, show its rollout, or roll it back",
    load: () => import("./commands/policy.ts"),
  },
  {
    name: "reload",
    group: "Policy commands:",
    summary: "make the agent reload its policy",
    load: () => import("./commands/reload.ts"),
  },
  {
    name: "promises",
    group: "Policy commands:",
    summary: "list what policy files promise on this host, with source locations",
    load: () => import("./commands/promises.ts"),
  },
  {
    name: "classes",
    group: "Policy commands:",
    summary: "list the classes that are defined on this host",
    load: () => import("./commands/classes.ts"),
  },
  {
    name: "set",
    group: "Guest commands:",
    summary: "change a guest's size, pool, labels, placement or other settings",
    load: () => import("./commands/set.ts"),
  },
  {
    name: "attach",
    group: "Guest commands:",
    summary: "add a disk, a network interface or an ISO image to a guest",
    load: () => import("./commands/attach.ts"),
  },
  {
    name: "detach",
    group: "Guest commands:",
    summary: "remove a disk, a network interface or an ISO image from a guest",
    load: () => import("./commands/detach.ts"),
  },
  {
    name: "clone",
    group: "Guest commands:",
    summary: "copy a guest, even while it runs",
    load: () => import("./commands/clone.ts"),
  },
  {
    name: "rename",
    group: "Guest commands:",
    summary: "give a stopped guest another name",
    load: () => import("./commands/rename.ts"),
  },
  {
    name: "snapshot",
    group: "Guest commands:",
    summary: "create, list, revert to or delete a guest's snapshots",
    load: () => import("./commands/snapshot.ts"),
  },
  {
    name: "backup",
    group: "Guest commands:",
    summary: "set up, create, list or test backups, or get files from them",
    load: () => import("./commands/backup.ts"),
  },
  {
    name: "restore",
    group: "Guest commands:",
    summary: "restore a guest, or all lost guests, from backups",
    load: () => import("./commands/restore.ts"),
  },
  {
    name: "pool",
    group: "Guest commands:",
    summary: "add, inspect, repair or remove storage for new disks",
    load: () => import("./commands/pool.ts"),
  },
  {
    name: "cancel",
    group: "Guest commands:",
    summary: "cancel the job of a guest command, where that is safe",
    load: () => import("./commands/cancel.ts"),
  },
  {
    name: "delete",
    group: "Guest commands:",
    summary: "delete a guest, and optionally its disks",
    load: () => import("./commands/delete.ts"),
  },
  {
    name: "console",
    group: "Guest commands:",
    summary: "attach to a guest's serial console or display",
    load: () => import("./commands/console.ts"),
  },
  {
    name: "move",
    alias: "migrate",
    group: "Maintenance commands:",
    summary: "migrate a running guest to another host",
    load: () => import("./commands/move.ts"),
  },
  {
    name: "release",
    group: "Maintenance commands:",
    summary: "shut a guest down and restart it on another host",
    load: () => import("./commands/release.ts"),
  },
  {
    name: "drain",
    group: "Maintenance commands:",
    summary: "move all guests off a host and keep new ones away",
    load: () => import("./commands/drain.ts"),
  },
  {
    name: "undrain",
    group: "Maintenance commands:",
    summary: "let a drained host accept guests again",
    load: () => import("./commands/undrain.ts"),
  },
  {
    name: "cordon",
    group: "Maintenance commands:",
    summary: "keep new guests off a host, and leave its own there",
    load: () => import("./commands/cordon.ts"),
  },
  {
    name: "uncordon",
    group: "Maintenance commands:",
    summary: "end a host's cordon",
    load: () => import("./commands/uncordon.ts"),
  },
  {
    name: "balance",
    group: "Maintenance commands:",
    summary: "rebalance guests across hosts by live migration",
    load: () => import("./commands/balance.ts"),
  },
  {
    name: "maintain",
    group: "Maintenance commands:",
    summary: "update or reboot this host when it is its turn, without restarting guests",
    load: () => import("./commands/maintain.ts"),
  },
  {
    name: "hold",
    group: "Maintenance commands:",
    summary: "suspend failover for the fleet, a host or a guest during planned work",
    load: () => import("./commands/hold.ts"),
  },
  {
    name: "reboot",
    group: "Guest commands:",
    summary: "reboot a guest on its host",
    load: () => import("./commands/reboot.ts"),
  },
  {
    name: "stop",
    group: "Guest commands:",
    summary: "shut a guest down and keep it off",
    load: () => import("./commands/stop.ts"),
  },
  {
    name: "start",
    group: "Guest commands:",
    summary: "start a stopped guest",
    load: () => import("./commands/start.ts"),
  },
  {
    name: "retry",
    group: "Guest commands:",
    summary: "start a crashing guest now, without the back-off delay",
    load: () => import("./commands/retry.ts"),
  },
  {
    name: "fleet",
    group: "Membership commands:",
    summary: "create or join a fleet, and manage its members",
    load: () => import("./commands/fleet.ts"),
  },
  {
    name: "witness",
    group: "Membership commands:",
    summary: "make this machine a witness: a voter that runs no guests",
    load: () => import("./commands/witness.ts"),
  },
  {
    name: "token",
    group: "Membership commands:",
    summary: "create, list and revoke join tokens",
    load: () => import("./commands/token.ts"),
  },
  {
    name: "keys",
    group: "Membership commands:",
    summary: "show, rotate and revoke host and fleet keys",
    load: () => import("./commands/keys.ts"),
  },
  {
    name: "forget",
    group: "Alias and service commands:",
    summary: "remove a permanently lost host, as `fleet remove` does",
    load: () => import("./commands/forget.ts"),
  },
  {
    name: "doctor",
    group: "Recovery commands:",
    summary: "check this host's prerequisites and suggest remedies",
    load: () => import("./commands/doctor.ts"),
  },
  {
    name: "debug",
    group: "Recovery commands:",
    summary: "collect diagnostics for a bug report",
    load: () => import("./commands/debug.ts"),
  },
  {
    name: "accept-data",
    group: "Recovery commands:",
    summary: "start a guest from data other than what it last wrote",
    load: () => import("./commands/accept-data.ts"),
  },
  {
    name: "confirm-dead",
    group: "Recovery commands:",
    summary: "declare a host dead, so that its guests fail over immediately",
    load: () => import("./commands/confirm-dead.ts"),
  },
  {
    name: "takeover",
    group: "Recovery commands:",
    summary: "take over a guest from a host that you have verified is off",
    load: () => import("./commands/takeover.ts"),
  },
  {
    name: "reset-quorum",
    group: "Recovery commands:",
    summary: "recover from permanent loss of quorum",
    load: () => import("./commands/reset-quorum.ts"),
  },
  {
    name: "demo",
    group: "Demo commands:",
    summary: "demonstrate Berth with real agents and simulated host failures",
    load: () => import("./commands/demo.ts"),
  },
  {
    name: "sim",
    group: "Demo commands:",
    summary: "run a simulated fleet on this machine and inject failures",
    load: () => import("./commands/sim.ts"),
  },
  {
    name: "agent",
    group: "Alias and service commands:",
    summary: "run this host's agent",
    load: () => import("./commands/agent.ts"),
  },
  {
    name: "dead-man",
    group: "Alias and service commands:",
    summary: "run the self-fencing daemon, which stops guests when the lease expires",
    load: () => import("./commands/dead-man.ts"),
  },
  {
    name: "notify",
    group: "Integration commands:",
    summary: "send a test notification",
    load: () => import("./commands/notify.ts"),
  },
  {
    name: "host-shutdown",
    group: "Alias and service commands:",
    summary: "move or stop this host's guests before it powers off, for the agent's unit",
    load: () => import("./commands/host-shutdown.ts"),
  },
  {
    name: "hook",
    group: "Alias and service commands:",
    summary: "run libvirt's hook, which allows or refuses a guest's start",
    load: () => import("./commands/hook.ts"),
  },
  {
    name: "mark-replica",
    group: "Alias and service commands:",
    summary: "record that only this host's replica is current, for DRBD's handler",
    load: () => import("./commands/mark-replica.ts"),
  },
  {
    name: "language-server",
    group: "Integration commands:",
    summary: "run the policy language server for editors",
    load: () => import("./commands/language-server.ts"),
  },
  {
    name: "man-page",
    group: "Integration commands:",
    summary: "print the man page",
    load: () => import("./commands/man-page.ts"),
  },
  {
    name: "completion",
    group: "Integration commands:",
    summary: "print the shell completion script",
    load: () => import("./commands/completion.ts"),
  },
];
