/** Declares the generator's options once, for the command line, its help, test titles and replay commands. */
import type { Fault, FaultKind } from "../faults/faults.ts";
import type { ProfileName, Timing } from "../world/fleet-spec.ts";

/** What each switch adds to a fleet. */
const additions = {
  rare: "a cloned host, a host confirmed dead or a quorum reset in every fleet",
  lasting: "a host that is lost permanently",
  people: "class guards, removed and renamed guests, virsh commands and unreadable policy",
  maintenance: "live migrations, holds and profile changes",
  data: "snapshots, disk moves, stale copies, missing prerequisites and failing records",
  offlineChanges: "changes to guests that are off, and renames of guests with data (needs --data)",
  halfCopies: "guests that are to start while their disk is being copied back (needs --data)",
  pins: "pinned claims, one of which policy moves while its host is cut off",
  adoption: "a late, stalled or isolated host during an adoption",
  former: "guests that leave policy and return after their registers were deleted",
  blocked: "firewalls that block TCP or UDP alone, and a mistaken confirm-dead",
  crashes: "agents that crash together or repeatedly, and a switch that reboots",
  standbys: "an agent that stays down through several other faults, and a disk that passes to another guest",
  memory: "hosts that lack the memory for some failovers",
  commands: "stops, cordons, mistaken fences, and sometimes hundreds of stops or holds",
  stores: "hosts that lose only their storage",
  replicas: "replicated disks, whose links and disks fail",
  guestJobs: "guest commands whose jobs meet the other faults, and damaged files of jobs",
  guards: "slow watchdog devices, unguarded hosts, a power fence, and a host whose agent and dead-man both hang",
  mixed: "each seed's own choice of the options above",
  names: "a deleted guest whose name is used again, and a host that is reinstalled with a new key",
  succession: "guests with kept disks whose names are used again, renames and rollbacks (needs --data)",
  slow: "voters that stay slow while the last host fails",
  resets: "a quorum reset wherever one is possible, and then a second one or the return of a lost voter",
  site: "a shutdown of the whole site, and hosts that compete for the maintenance slot",
};

type Switch = keyof typeof additions;

export const switches = Object.entries(additions).map(([name, adds]) => ({
  name: name as Switch,
  flag: name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
  adds,
}));

export interface CommandLineOptions extends Readonly<Partial<Record<Switch, boolean>>> {
  readonly hosts?: number;
  readonly profile?: ProfileName;
  readonly timing?: Timing;
}

/** Only mutants use the further options. */
export interface GeneratorOptions extends CommandLineOptions {
  /** Generates only these kinds of faults. */
  readonly kinds?: readonly FaultKind[];
  /** Faults to add to every fleet besides the generated ones. */
  readonly extra?: readonly Fault[];
  /** Adds disks, storage faults and a final failure even if `kinds` or `extra` is given. */
  readonly storage?: boolean;
}

export function replayCommand(seed: number | "SEED", options: CommandLineOptions): string {
  const valued = (["hosts", "profile", "timing"] as const).filter((name) => options[name] !== undefined);
  return [
    `npm run sim -- --seed ${seed}`,
    ...valued.map((name) => `--${name} ${options[name]}`),
    ...switches.filter(({ name }) => name in options).map(({ name, flag }) => `--${options[name] ? "" : "no-"}${flag}`),
  ].join(" ");
}
