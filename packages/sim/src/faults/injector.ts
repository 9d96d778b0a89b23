import type { Operation } from "../host/hypervisor.ts";
import type { Machine } from "../host/machine.ts";
import { policyDelayMs } from "../oracle/facts.ts";
import type { DesiredGuest, Fleet } from "../world/fleet.ts";
import { healthyLink } from "../world/network.ts";
import type { Operator } from "../world/operator.ts";
import { areClonesHeard, canDisproveDeath } from "./blocked-protocols.ts";
import { dataFaults, replicaFaults } from "./data-injectors.ts";
import { bulk, type Fault, stopWaitMs } from "./faults.ts";
import { during, guestName, type InjectorContext, type Injectors } from "./injection.ts";
import { jobFaults } from "./jobs.ts";
import { reuseName } from "./reused-names.ts";
import { siteFaults } from "./site-injectors.ts";
import { assignNames } from "./succession.ts";
import { faultText } from "./text.ts";

const networkFaults = {
  partition: ({ side, forMs }, { fleet }) =>
    during(fleet, forMs, "the partition heals", (by) => {
      fleet.network.partition(side, by);
      if (by < 0) fleet.connectAll();
    }),
  "one-way": ({ from, to, forMs }, { fleet }) =>
    during(fleet, forMs, "the one-way partition heals", (by) => {
      fleet.network.cut(from, to, by);
      if (by < 0) fleet.connectAll();
    }),
  deaf: ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, `${fleet.machineAt(host).name} can receive again`, (by) => {
      for (const other of fleet.machines) if (other.node !== host) fleet.network.cut(other.node, host, by);
      if (by < 0) fleet.connectAll();
    }),
  mute: ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, `${fleet.machineAt(host).name} can send again`, (by) => {
      for (const other of fleet.machines) if (other.node !== host) fleet.network.cut(host, other.node, by);
      if (by < 0) fleet.connectAll();
    }),
  "streams-lost": ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, "the host's TCP connections work again", (by) => {
      fleet.network.cutStreams(host, by);
      if (by < 0) fleet.connectAll();
    }),
  blocked: ({ host, peer, protocol, direction, forMs }, { fleet }) =>
    during(
      fleet,
      forMs,
      `the firewall on ${fleet.machineAt(host).name} admits ${protocol.toUpperCase()} again`,
      (by) => {
        for (const { node } of fleet.machines) {
          if (node === host || node !== (peer ?? node)) continue;
          if (direction !== "in") fleet.network.block(protocol, host, node, by);
          if (direction !== "out") fleet.network.block(protocol, node, host, by);
        }
        if (by < 0 && protocol === "tcp") fleet.connectAll();
      },
    ),
  "mistaken-confirm-dead": ({ host, on }, { fleet, operator }) => {
    const [target, at] = [fleet.machineAt(host), fleet.machineAt(on)];
    // The command skips validation, as one does that was validated just before the first extension became known.
    if (canDisproveDeath(fleet, target, at))
      operator.send(at, { kind: "confirm-dead", host: target.name, operator: "ops" });
  },
  outage: ({ forMs }, { fleet }) =>
    during(fleet, forMs, "the network is back", (by) => {
      fleet.network.outage(by);
      if (by < 0) fleet.connectAll();
    }),
  "storage-cut": ({ hosts, forMs, probesOnly }, { fleet }) =>
    during(fleet, forMs, "the storage is reachable again", (by) => {
      for (const host of hosts)
        if (probesOnly) fleet.machineAt(host).storage.probeCuts += by;
        else fleet.machineAt(host).storage.cut(by);
    }),
  "network-reload": ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      const { storage } = fleet.machineAt(host);
      storage.blockFaults += by;
      if (by > 0) storage.setBlocked(false);
    }),
  weather: ({ loss, duplicate, late, lateMs, forMs }, { fleet }) =>
    during(fleet, forMs, "network quality is back to normal", (by) => {
      fleet.network.quality = by > 0 ? { ...healthyLink, loss, duplicate, late, lateMs } : healthyLink;
    }),
  delay: ({ host, outMs, inMs, forMs }, { fleet }) =>
    during(fleet, forMs, "the host's messages are no longer delayed", (by) =>
      fleet.network.setDelay(host, by > 0 ? outMs : 0, by > 0 ? inMs : 0),
    ),
} satisfies Partial<Injectors>;

const processFaults = {
  "agent-crash": ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => fleet.machineAt(host).addAgentDownReason(by)),
  "agent-stop": ({ host, forMs }, { fleet }) => stopFor(fleet, fleet.machineAt(host), forMs, true, false),
  "agent-stall": ({ host, forMs }, { fleet }) => {
    const { agent } = fleet.machineAt(host);
    during(fleet, forMs, "", (by) => agent?.stall(by));
  },
  "deadman-stop": ({ host, forMs }, { fleet }) => stopFor(fleet, fleet.machineAt(host), forMs, false, true),
  "both-stopped": ({ host, forMs }, { fleet }) => stopFor(fleet, fleet.machineAt(host), forMs, true, true),
  "agent-restart": ({ host }, { fleet }) => fleet.machineAt(host).restartAgent(),
  "libvirtd-restart": ({ host, forMs }, { fleet }) => {
    const machine = fleet.machineAt(host);
    during(fleet, forMs, "", (by) => {
      if (by > 0) machine.hypervisor.stopLibvirtd();
      else machine.hypervisor.startLibvirtd();
      machine.agent?.observe();
    });
  },
  "slow-hypervisor": ({ host, factor, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      fleet.machineAt(host).hypervisor.slowness = by > 0 ? factor : 1;
    }),
  hang: ({ host, operation, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      if (by > 0) fleet.machineAt(host).hypervisor.hang(operation);
      else fleet.machineAt(host).hypervisor.unhang(operation);
    }),
  unkillable: ({ host, guest }, { fleet }) => {
    const process = fleet.machineAt(host).hypervisor.processes.get(guestName(fleet, guest));
    if (process !== undefined) process.unkillable = true;
  },
  "hand-start": (fault, context) => runVirsh("start", fault, context),
  "hand-resume": (fault, context) => runVirsh("resume", fault, context),
  "hand-suspend": (fault, context) => runVirsh("suspend", fault, context),
  "hand-save": (fault, context) => runVirsh("save", fault, context),
} satisfies Partial<Injectors>;

const machineFaults = {
  "wipe-disk": ({ host, forMs, isReinstalled }, { fleet, operator }) => {
    const machine = fleet.machineAt(host);
    if (isReinstalled) {
      during(fleet, forMs, "", (by) => machine.addOffReason(by));
      machine.autostart.clear();
      machine.installation += 1;
      fleet.spreadMembers();
    }
    wipe(fleet, operator, machine, forMs);
  },
  "slow-disk": ({ host, slowMs, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      fleet.machineAt(host).disk.slowMs = by > 0 ? slowMs : 0;
    }),
  "slow-requests": ({ host, requestMs, stallMs = 0, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      fleet.machineAt(host).requestCost = by > 0 ? { requestMs, fromMs: fleet.queue.nowMs + stallMs } : undefined;
    }),
  "lost-fsync": ({ host }, { fleet }) => {
    fleet.machineAt(host).disk.lying = true;
  },
  "power-loss": ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => fleet.machineAt(host).addOffReason(by)),
  "fleet-power-cut": ({ forMs, staggerMs }, { fleet }) => {
    for (const machine of fleet.members()) {
      during(fleet, forMs + machine.node * staggerMs, "", (by) => machine.addOffReason(by));
    }
  },
  freeze: ({ host, forMs }, { fleet }) => freeze(fleet, fleet.machineAt(host), forMs, false),
  "blind-freeze": ({ host, forMs }, { fleet }) => freeze(fleet, fleet.machineAt(host), forMs, true),
  drift: ({ host, rate }, { fleet }) => fleet.machineAt(host).clock.setRate(fleet.queue.nowMs, rate),
  "host-lost": ({ host }, { fleet }) => fleet.machineAt(host).addOffReason(1),
  clone: ({ host, of, blank, forMs }, { fleet }) => {
    const machine = fleet.machineAt(host);
    const original = fleet.machineAt(of);
    for (const [key, record] of original.disk.records) {
      if (blank !== true && !key.startsWith("voter")) machine.disk.records.set(key, record);
    }
    machine.identity = original.name;
    machine.policy = fleet.policyFor(machine);
    fleet.clones.push(machine);
    machine.join();
    if (forMs !== undefined) fleet.queue.after(forMs, (copy: Machine) => copy.addOffReason(1), machine);
  },
} satisfies Partial<Injectors>;

const changes = {
  "broken-policy": ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      const machine = fleet.machineAt(host);
      machine.isPolicyBroken = by > 0;
      if (by < 0) machine.setPolicy(fleet.policyFor(machine));
    }),
  promise: ({ guest, promised }, { fleet }) => {
    change(fleet, guest, { promised });
    fleet.spreadPolicy();
  },
  "reuse-name": (fault, { fleet }) => reuseName(fault, fleet),
  "assign-names": (fault, { fleet }) => assignNames(fault, fleet),
  rename: ({ guest, to }, { fleet }) => {
    change(fleet, guest, { promised: false });
    change(fleet, to, { promised: true });
    fleet.spreadPolicy();
  },
  mode: ({ guest, mode }, { fleet }) => {
    // Hosts cannot learn the mode of a guest that is not in policy.
    if (fleet.desiredGuests[guest]?.promised !== true) return;
    change(fleet, guest, { mode, modeChangedAtMs: fleet.queue.nowMs });
    fleet.spreadPolicy();
    fleet.queue.after(policyDelayMs + 1, (name: string) => fleet.oracle.recheck(name), guestName(fleet, guest));
  },
  policy: ({ guest, wanted }, { fleet }) => {
    change(fleet, guest, { wanted });
    fleet.spreadPolicy();
  },
  class: ({ guest, hosts }, { fleet }) => {
    change(fleet, guest, { eligible: hosts });
    fleet.spreadPolicy();
  },
  "add-host": ({ host }, { fleet }) => {
    const machine = fleet.machineAt(host);
    if (!machine.member) machine.join();
  },
  "replace-voter": ({ out, by, ...options }, { fleet, operator }) =>
    operator.replaceVoter(fleet.machineAt(out), fleet.machineAt(by), options),
  "change-profile": ({ profile, ...options }, { operator }) => operator.changeProfile(profile, options),
  drain: ({ host }, { fleet, operator }) => operator.drain(fleet.machineAt(host), "drain"),
  undrain: ({ host }, { fleet, operator }) => operator.drain(fleet.machineAt(host), "undrain"),
  release: ({ guest, to }, { fleet, operator }) => operator.release(guestName(fleet, guest), fleet.machineAt(to)),
  "confirm-dead": ({ host }, { fleet, operator }) => operator.confirmDead(fleet.machineAt(host)),
  "reset-quorum": ({ host, voters, dead }, { fleet, operator }) => {
    const machines = (nodes: readonly number[]): Machine[] => nodes.map((node) => fleet.machineAt(node));
    operator.resetQuorum(fleet.machineAt(host), machines(voters), machines(dead));
  },
} satisfies Partial<Injectors>;

/** Time from announcing a host's shutdown until it powers off. */
const shutdownMs = 6_000;

const maintenance = {
  move: ({ guest, to }, { fleet, operator }) => operator.move(guestName(fleet, guest), fleet.machineAt(to)),
  stay: ({ guest }, { fleet, operator }) => operator.cancelMove(guestName(fleet, guest)),
  hold: ({ host, subject, forMs, isUnchecked }, { fleet, operator }) => {
    const machine = fleet.machineAt(host);
    if (isUnchecked === true)
      operator.send(machine, { kind: "hold", subject, forMs, stamp: Math.round(fleet.queue.nowMs) });
    else operator.hold(machine, subject, forMs);
  },
  stop: ({ host, guest, endsMs }, { fleet, operator }) =>
    operator.stops.order(fleet.machineAt(host), guestName(fleet, guest), endsMs),
  "mistaken-fence": ({ host, on, guest }, { fleet, operator }) => {
    const [target, at] = [fleet.machineAt(host), fleet.machineAt(on)];
    const isHeard = [at, ...fleet.reachedBy(at)].some((peer) => fleet.reachedBy(peer).includes(target));
    // If no peer can hear the host, the fleet has only the operator's word.
    if (!isHeard && !canDisproveDeath(fleet, target, at)) return;
    // Only the voters can tell a clone from the host's next boot, and only if they hear both machines.
    if (!areClonesHeard(fleet, target)) return;
    operator.fence(at, target, guest === undefined ? undefined : guestName(fleet, guest));
  },
  cordon: ({ host }, { fleet, operator }) => operator.request(fleet.machineAt(host), { kind: "cordon" }),
  uncordon: ({ host }, { fleet, operator }) => operator.request(fleet.machineAt(host), { kind: "uncordon" }),
  bulk: ({ host, command }, { fleet, operator }) => {
    const machine = fleet.machineAt(host);
    const give = (guest: string): void => {
      if (command === "hold") operator.hold(machine, `guest/${guest}`, bulk.holdMs);
      else operator.stops.order(machine, guest, command === "start" ? 0 : undefined);
    };
    for (const [index, { name }] of fleet.spec.guests.filter(({ isIdle }) => isIdle).entries())
      fleet.queue.after(Math.floor(index / bulk.size) * bulk.everyMs, give, name);
  },
  reboot: ({ host, forMs }, { fleet, operator }) => {
    const machine = fleet.machineAt(host);
    operator.request(machine, { kind: "switching-off" });
    fleet.queue.after(
      shutdownMs,
      () => during(fleet, forMs - shutdownMs, "", (by) => machine.addOffReason(by)),
      undefined,
    );
  },
  "planned-restart": ({ host, forMs, graceMs, fails }, { fleet, operator }) => {
    const machine = fleet.machineAt(host);
    const { agent } = machine;
    const untilMs = fleet.queue.nowMs + stopWaitMs;
    operator.send(machine, { kind: "restarting", forMs: graceMs, stamp: Math.round(fleet.queue.nowMs) });
    const exit = (): void => {
      if (machine.agent === agent && agent?.preparesRestart === true && fleet.queue.nowMs < untilMs)
        fleet.queue.after(20, exit, undefined);
      else
        during(fleet, forMs, "", (by) =>
          fails === true ? machine.addAgentDownReason(by) : machine.addPlannedStop(by),
        );
    };
    exit();
  },
  "guest-crash": ({ guest, forMs }, { fleet }) => {
    const crash = (name: string): void => {
      for (const { node, process } of [...fleet.oracle.executions.copiesOf(name)]) {
        process.hasCrashed = true;
        fleet.machineAt(node).hypervisor.end(process, "crash");
      }
    };
    for (let inMs = 0; inMs < forMs; inMs += 2_000) fleet.queue.after(inMs, crash, guestName(fleet, guest));
  },
} satisfies Partial<Injectors>;

const injectors: Injectors = {
  ...replicaFaults,
  ...dataFaults,
  ...siteFaults,
  ...jobFaults,
  ...maintenance,
  ...networkFaults,
  ...processFaults,
  ...machineFaults,
  ...changes,
};

export function injectFault(fleet: Fleet, operator: Operator, fault: Fault): void {
  if (fleet.verbose) {
    const where = "host" in fault ? fleet.machineAt(fault.host).name : "fleet";
    fleet.log(where, faultText(fleet.spec, fault));
  }
  (injectors[fault.kind] as (fault: Fault, context: InjectorContext) => void)(fault, { fleet, operator });
}

/** Sends SIGSTOP now and SIGCONT later. Only the current processes are affected, so a restart also ends the fault. */
function stopFor(fleet: Fleet, machine: Machine, forMs: number, agent: boolean, deadMan: boolean): void {
  const stoppedAgent = agent ? machine.agent : undefined;
  const stoppedDeadMan = deadMan ? machine.deadMan : undefined;
  stoppedAgent?.stop();
  stoppedDeadMan?.stop();
  const end = (): void => {
    stoppedAgent?.continue();
    stoppedDeadMan?.continue();
  };
  fleet.queue.after(forMs, end, undefined);
}

/** Suspends a host for `forMs`. A reboot in between also ends the suspension. */
function freeze(fleet: Fleet, machine: Machine, forMs: number, blind: boolean): void {
  if (!machine.powered) return;
  const { bootId } = machine;
  machine.addFrozenReason(1);
  const thaw = (): void => {
    if (machine.bootId === bootId && machine.powered) machine.addFrozenReason(-1, blind);
  };
  fleet.queue.after(forMs, thaw, undefined);
}

function wipe(fleet: Fleet, operator: Operator, machine: Machine, forMs: number): void {
  const wasVoter = machine.disk.records.has("voter-disk");
  const voterRecords = ["voter-disk", "voter-active"].map((key) => [key, machine.disk.records.get(key)] as const);
  machine.addAgentDownReason(1);
  machine.wipeDisk();
  if (fleet.wipedVoterKeepsName && wasVoter) {
    for (const [key, record] of voterRecords) machine.disk.records.set(key, record);
  }
  const back = (): void => {
    machine.addAgentDownReason(-1);
    if (wasVoter) operator.replaceVoter(machine, machine);
  };
  fleet.queue.after(forMs, back, undefined);
}

function change(fleet: Fleet, guest: number, wanted: Partial<DesiredGuest>): void {
  const desired = fleet.desiredGuests[guest];
  if (desired !== undefined) Object.assign(desired, wanted);
}

function runVirsh(
  operation: Operation,
  { host, guest }: { host: number; guest: number },
  { fleet }: InjectorContext,
): void {
  const { hypervisor, isPolicyBroken } = fleet.machineAt(host);
  // An agent without a policy cannot determine who owns the guest, so libvirt's hook refuses the start.
  if (operation === "start" && isPolicyBroken) return;
  hypervisor.call(operation, guestName(fleet, guest), true, () => {});
}
