import type { Command } from "commander";
import type { Session } from "./session.ts";

export interface CommandModule {
  /** Adds arguments, options, help and the action to `command`, which has its name and summary already. */
  define(command: Command, session: Session): void;
}

export interface CommandEntry {
  readonly name: string;
  readonly summary: string;
  /** Loads the file of the sub-command: only the one that runs is loaded, for a fast start. */
  readonly load: () => Promise<CommandModule>;
}

/** The sub-commands, in the order in which a newcomer meets them. */
export const commandTable: readonly CommandEntry[] = [
  {
    name: "demo",
    summary: "demonstrate Berth with real agents and simulated host failures",
    load: () => import("./commands/demo.ts"),
  },
  {
    name: "sim",
    summary: "run a simulated fleet on this machine and inject failures",
    load: () => import("./commands/sim.ts"),
  },
  {
    name: "check",
    summary: "check policy files for errors",
    load: () => import("./commands/check.ts"),
  },
  {
    name: "fmt",
    summary: "format policy files",
    load: () => import("./commands/fmt.ts"),
  },
  {
    name: "language-server",
    summary: "run the policy language server for editors",
    load: () => import("./commands/language-server.ts"),
  },
  {
    name: "import",
    summary: "generate policy from this host's existing guests",
    load: () => import("./commands/import.ts"),
  },
  {
    name: "plan",
    summary: "show what converging would change on this host, and why",
    load: () => import("./commands/plan.ts"),
  },
  {
    name: "converge",
    summary: "apply policy to this host's guests and networks, once",
    load: () => import("./commands/converge.ts"),
  },
  {
    name: "policy",
    summary: "deploy policy to the fleet, show its rollout, or roll it back",
    load: () => import("./commands/policy.ts"),
  },
  {
    name: "status",
    summary: "show the health of this host and its fleet",
    load: () => import("./commands/status.ts"),
  },
  {
    name: "get",
    summary: "list guests, hosts, networks, claims or promises",
    load: () => import("./commands/get.ts"),
  },
  {
    name: "describe",
    summary: "show details of a guest, host or network",
    load: () => import("./commands/describe.ts"),
  },
  {
    name: "explain",
    summary: "explain why a guest does or does not run on a host",
    load: () => import("./commands/explain.ts"),
  },
  {
    name: "events",
    summary: "show the event log",
    load: () => import("./commands/events.ts"),
  },
  {
    name: "audit",
    summary: "show the audit trail of operator commands on this host",
    load: () => import("./commands/audit.ts"),
  },
  {
    name: "peers",
    summary: "show connectivity between the fleet's agents",
    load: () => import("./commands/peers.ts"),
  },
  {
    name: "fleet",
    summary: "create or join a fleet, and manage its members",
    load: () => import("./commands/fleet.ts"),
  },
  {
    name: "witness",
    summary: "make this machine a witness: a voter that runs no guests",
    load: () => import("./commands/witness.ts"),
  },
  {
    name: "token",
    summary: "create, list and revoke join tokens",
    load: () => import("./commands/token.ts"),
  },
  {
    name: "keys",
    summary: "show, rotate and revoke host and fleet keys",
    load: () => import("./commands/keys.ts"),
  },
  {
    name: "drain",
    summary: "move all guests off a host and keep new ones away",
    load: () => import("./commands/drain.ts"),
  },
  {
    name: "undrain",
    summary: "let a drained host accept guests again",
    load: () => import("./commands/undrain.ts"),
  },
  {
    name: "move",
    summary: "migrate a running guest to another host",
    load: () => import("./commands/move.ts"),
  },
  {
    name: "release",
    summary: "shut a guest down and restart it on another host",
    load: () => import("./commands/release.ts"),
  },
  {
    name: "balance",
    summary: "rebalance guests across hosts by live migration",
    load: () => import("./commands/balance.ts"),
  },
  {
    name: "hold",
    summary: "suspend failover for the fleet, a host or a guest during planned work",
    load: () => import("./commands/hold.ts"),
  },
  {
    name: "retry",
    summary: "start a crashing guest now, without the back-off delay",
    load: () => import("./commands/retry.ts"),
  },
  {
    name: "accept-data",
    summary: "start a guest from data other than what it last wrote",
    load: () => import("./commands/accept-data.ts"),
  },
  {
    name: "takeover",
    summary: "take over a guest from a host that you have verified is off",
    load: () => import("./commands/takeover.ts"),
  },
  {
    name: "confirm-dead",
    summary: "declare a host dead, so that its guests fail over immediately",
    load: () => import("./commands/confirm-dead.ts"),
  },
  {
    name: "forget",
    summary: "remove a permanently lost host, as `fleet remove` does",
    load: () => import("./commands/forget.ts"),
  },
  {
    name: "reset-quorum",
    summary: "recover from permanent loss of quorum",
    load: () => import("./commands/reset-quorum.ts"),
  },
  {
    name: "reload",
    summary: "make the agent reload its policy",
    load: () => import("./commands/reload.ts"),
  },
  {
    name: "doctor",
    summary: "check this host's prerequisites and suggest remedies",
    load: () => import("./commands/doctor.ts"),
  },
  {
    name: "debug",
    summary: "collect diagnostics for a bug report",
    load: () => import("./commands/debug.ts"),
  },
  {
    name: "promises",
    summary: "list what policy files promise on this host, with source locations",
    load: () => import("./commands/promises.ts"),
  },
  {
    name: "classes",
    summary: "list the classes that are defined on this host",
    load: () => import("./commands/classes.ts"),
  },
  {
    name: "agent",
    summary: "run this host's agent",
    load: () => import("./commands/agent.ts"),
  },
  {
    name: "dead-man",
    summary: "run the self-fencing daemon, which stops guests when the lease expires",
    load: () => import("./commands/dead-man.ts"),
  },
  {
    name: "hook",
    summary: "run libvirt's hook, which allows or refuses a guest's start",
    load: () => import("./commands/hook.ts"),
  },
  {
    name: "mark-replica",
    summary: "record that only this host's replica is current, for DRBD's handler",
    load: () => import("./commands/mark-replica.ts"),
  },
  {
    name: "completion",
    summary: "print the shell completion script",
    load: () => import("./commands/completion.ts"),
  },
];
