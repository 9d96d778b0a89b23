import { type OperatorCommand, profiles, type Voter } from "@berth/claims";
import { endOf } from "../faults/faults.ts";
import type { Machine } from "../host/machine.ts";
import { hasQuorum } from "../oracle/liveness.ts";
import { voterOf } from "../oracle/stored-identity.ts";
import type { Fleet } from "./fleet.ts";
import { nodeCount, type ProfileName } from "./fleet-spec.ts";

const retryMs = 10_000;
const drainAnswerMs = 200;

/**
 * Simulates an operator who runs `berth` commands. A command goes to one agent and may be lost with it. A change of
 * voters is requested again, from another agent, until the disks show that it has happened.
 */
export class Operator {
  readonly #fleet: Fleet;
  /** By incoming voter's host: the number of consecutive requests that had no effect although all faults were over. */
  readonly #failedRequests = new Map<string, number>();
  #requests = 0;
  #profileChanges = 0;
  #disks = new Map<string, number>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  drain(machine: Machine, kind: "drain" | "undrain"): void {
    if (!machine.isResponsive) return;
    if (kind === "drain") this.#fleet.draining.add(machine.node);
    else this.#fleet.queue.after(drainAnswerMs, (node: number) => this.#fleet.draining.delete(node), machine.node);
    this.send(machine, { kind });
  }

  release(guest: string, to: Machine): void {
    const owner = this.#fleet.oracle.claims.owner(guest)?.value.owner;
    const machine = owner === undefined || owner === null ? undefined : this.#fleet.machineNamed(owner);
    if (machine === undefined || !machine.isResponsive) return;
    this.send(machine, to === machine ? { kind: "release", guest } : { kind: "release", guest, to: to.name });
  }

  sendToOwner(command: Extract<OperatorCommand, { guest: string }>): void {
    const machine = this.#fleet.machineNamed(this.#fleet.oracle.claims.owner(command.guest)?.value.owner ?? "");
    if (machine?.isResponsive === true) this.send(machine, command);
  }

  confirmDead(machine: Machine): void {
    if (machine.powered) return;
    const target = this.#anyAgent((candidate) => candidate !== machine);
    if (target !== undefined) this.send(target, { kind: "confirm-dead", host: machine.name, operator: "ops" });
  }

  /** Creates a voter on `by` if it has none, as after a disk wipe, and has it replace the voter on `out`. */
  replaceVoter(out: Machine, by: Machine): void {
    this.#createVoter(by);
    if (!by.member) by.join();
    this.#requestVoterChange(out, by);
  }

  /** Retries while faults last, until the change has happened or another profile is requested. */
  changeProfile(name: ProfileName, change = ++this.#profileChanges): void {
    const fleet = this.#fleet;
    const config = fleet.oracle.claims.latestConfig();
    if (change !== this.#profileChanges || config === undefined || config.profile.name === name) return;
    const voters = config.voters.flatMap(({ host }) => fleet.machineNamed(host) ?? []);
    const reachesVoters = ({ node }: Machine) =>
      voters.every((voter) => voter.isResponsive && (voter.node === node || fleet.network.reaches(voter.node, node)));
    const target = this.#anyAgent(reachesVoters);
    if (target !== undefined) this.send(target, { kind: "change-profile", profile: profiles[name] });
    if (fleet.queue.nowMs < endOf(fleet.spec.faults, nodeCount(fleet.spec)))
      fleet.queue.after(retryMs, () => this.changeProfile(name, change), undefined);
  }

  /** Resets the quorum from one host's voter when no majority is left. Retries until the new voter set is active. */
  resetQuorum(target: Machine, among: readonly Machine[], dead: readonly Machine[]): void {
    const fleet = this.#fleet;
    const host = this.#resetHost(target, dead);
    const voters = among.includes(host) ? among : among.map((machine) => (machine === target ? host : machine));
    if (fleet.oracle.claims.wasReset && this.#isActive(voterOf(host) ?? "")) return;
    for (const machine of voters) this.#createVoter(machine);
    fleet.queue.after(retryMs, () => this.resetQuorum(host, voters, dead), undefined);
    if (!host.isResponsive) return;
    this.send(host, {
      kind: "reset-quorum",
      voters: voters.map((machine) => ({ voter: voterOf(machine) ?? "", host: machine.name })),
      deadHosts: dead.map(({ name }) => name),
      operator: "ops",
      reason: "the majority of the voters is lost",
    });
  }

  /** Consecutive requests for a voter change that had no effect in a healthy fleet, or 0 if none is pending. */
  get unheard(): number {
    return Math.max(0, ...this.#failedRequests.values());
  }

  /** The real command refuses a host whose voter has lost its disk, and names the hosts that still have the claims. */
  #resetHost(target: Machine, dead: readonly Machine[]): Machine {
    const { oracle } = this.#fleet;
    const remembers = (machine: Machine): boolean =>
      oracle.claims.latestConfig()?.voters.some(({ voter }) => voter === voterOf(machine)) === true;
    if (oracle.claims.wasReset || remembers(target)) return target;
    const left = this.#fleet.members().filter((machine) => machine.isResponsive && !dead.includes(machine));
    return left.find(remembers) ?? target;
  }

  #createVoter(machine: Machine): void {
    if (voterOf(machine) !== undefined) return;
    const count = (this.#disks.get(machine.name) ?? 1) + 1;
    this.#disks.set(machine.name, count);
    machine.disk.records.set("voter-disk", { kind: "voter-disk", value: { voter: `${machine.name}-disk${count}` } });
    if (machine.member) machine.restartAgent();
  }

  #requestVoterChange(out: Machine, by: Machine): void {
    const fleet = this.#fleet;
    const incoming = voterOf(by);
    const before = this.#failedRequests.get(by.name) ?? 0;
    const config = fleet.oracle.claims.latestConfig();
    this.#failedRequests.delete(by.name);
    if (incoming === undefined || config === undefined || this.#isActive(incoming)) return;
    const others = config.voters.filter(({ host, voter }) => host !== out.name && voter !== incoming);
    const voters: Voter[] = [...others, { voter: incoming, host: by.name }];
    if (voters.length % 2 === 1 && new Set(voters.map(({ host }) => host)).size === voters.length) {
      const target = this.#anyAgent(() => true);
      if (target !== undefined) this.send(target, { kind: "change-voters", voters });
      const areFaultsOver = fleet.queue.nowMs > endOf(fleet.spec.faults, nodeCount(fleet.spec));
      if (areFaultsOver && by.isResponsive && hasQuorum(fleet)) this.#failedRequests.set(by.name, before + 1);
    }
    fleet.queue.after(retryMs, () => this.#requestVoterChange(out, by), undefined);
  }

  #isActive(voter: string): boolean {
    const active = this.#fleet.oracle.claims.latestConfig();
    return (
      active?.voters.some((candidate) => candidate.voter === voter) === true && active.number === this.#activeNumber()
    );
  }

  #activeNumber(): number {
    return this.#fleet.oracle.claims.activeNumber();
  }

  #anyAgent(wanted: (machine: Machine) => boolean): Machine | undefined {
    const able = this.#fleet.members().filter((machine) => machine.isResponsive && wanted(machine));
    return able[this.#requests++ % Math.max(1, able.length)];
  }

  send(machine: Machine, command: OperatorCommand): void {
    this.#fleet.log(machine.name, `operator command: ${commandText(command)}`);
    machine.agent?.handle({ kind: "operator", command });
  }
}

function commandText(command: OperatorCommand): string {
  switch (command.kind) {
    case "confirm-dead":
      return `confirm ${command.host} dead`;
    case "reset-quorum":
      return `reset the quorum with voters ${command.voters.map(({ voter }) => voter).join(", ")}`;
    case "change-voters":
      return `change the voters to ${command.voters.map(({ voter }) => voter).join(", ")}`;
    case "change-profile":
      return `change the profile to ${command.profile.name}`;
    case "release":
      return `release ${command.guest}${command.to === undefined ? "" : ` to ${command.to}`}`;
    case "move":
      return `move ${command.guest}${command.to === undefined ? "" : ` to ${command.to}`}`;
    case "stay":
      return `keep ${command.guest}`;
    case "retry":
      return `retry ${command.guest}`;
    case "hold":
      return command.forMs === 0
        ? `end the hold of ${command.subject}`
        : `hold ${command.subject} for ${command.forMs / 1000} s`;
    case "stop":
      return `${command.forMs === 0 ? "start" : "stop"} ${command.guest}`;
    case "restarting":
      return "prepare for an agent restart";
    case "switching-off":
      return "prepare for a host shutdown";
    case "claim":
      return `take ${command.guest}`;
    case "drain-terms":
      return "set the drain's options";
    case "drain":
      return "drain";
    case "cordon":
    case "uncordon":
      return command.kind;
    case "undrain":
      return "end the drain";
  }
}
