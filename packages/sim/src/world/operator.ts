import type { Command } from "@berth/agent/operations/command-table";
import type { HoldSubject, OperatorCommand, Voter } from "@berth/claims";
import { endOf, type FaultShapes, forEverMs } from "../faults/faults.ts";
import type { Machine } from "../host/machine.ts";
import { hasQuorum } from "../oracle/liveness.ts";
import { storedConfigNumber, voterOf } from "../oracle/stored-identity.ts";
import type { Scheduled } from "../time/event-queue.ts";
import type { Fleet } from "./fleet.ts";
import { nodeCount, type ProfileName } from "./fleet-spec.ts";
import { dryRun, operatorName, sendStep, submit } from "./requests.ts";
import { StopCommands } from "./stop-commands.ts";

const retryMs = 10_000;
const drainAnswerMs = 200;

type ChangeOptions = Pick<FaultShapes["replace-voter"], "isUnchecked" | "isForced">;

const forceOf = ({ isForced }: ChangeOptions) => isForced === true && { force: true as const };

/**
 * Simulates an operator who runs `berth` commands. A command goes to one agent and may be lost with it. A change of
 * voters is requested again, from another agent, until the disks show that it has happened.
 */
export class Operator {
  readonly stops: StopCommands;
  readonly #fleet: Fleet;
  /** By incoming voter's host: the number of consecutive requests that had no effect although all faults were over. */
  readonly #failedRequests = new Map<string, number>();
  #requests = 0;
  readonly #undrains = new Map<Machine, Scheduled>();
  #profileChanges = 0;
  #disks = new Map<string, number>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.stops = new StopCommands(fleet);
  }

  drain(machine: Machine, kind: "drain" | "undrain"): void {
    if (!this.request(machine, { kind })) return;
    const { draining, queue } = this.#fleet;
    queue.cancel(this.#undrains.get(machine));
    if (kind === "drain") draining.add(machine.node);
    else this.#awaitUndrain(machine, machine.agent);
  }

  /** The command succeeds once the disk has it. The operator repeats it if the agent has ended before that. */
  #awaitUndrain(machine: Machine, agent: Machine["agent"]): void {
    const { draining, queue } = this.#fleet;
    const check = () => {
      const { disk } = machine;
      if (!disk.records.has("draining") && disk.settledAtMs(queue.nowMs) <= queue.nowMs) draining.delete(machine.node);
      else if (machine.agent !== agent && this.request(machine, { kind: "undrain" }))
        this.#awaitUndrain(machine, machine.agent);
      else this.#awaitUndrain(machine, agent);
    };
    this.#undrains.set(machine, queue.after(drainAnswerMs, check, undefined));
  }

  release(guest: string, to: Machine): void {
    const owner = this.#ownerOf(guest);
    if (owner !== undefined) this.request(owner, { kind: "release", guest, ...(to !== owner && { to: to.name }) });
  }

  move(guest: string, to: Machine): void {
    const owner = this.#ownerOf(guest);
    const moves = [{ guest, to: to.name, boots: false }];
    if (owner !== undefined) this.request(owner, { kind: "move", moves, operator: operatorName });
  }

  cancelMove(guest: string): void {
    const owner = this.#ownerOf(guest);
    if (owner !== undefined) this.request(owner, { kind: "cancel-move", guest, operator: operatorName });
  }

  /** Leaves out the hosts that cannot take part, as the refusal would advise. A duration of 0 ends the hold. */
  hold(machine: Machine, subject: HoldSubject, forMs: number): void {
    const fleet = this.#fleet;
    const command = { kind: "hold", subject, seconds: forMs / 1_000, operator: operatorName } as const;
    const plan = dryRun(fleet, machine, { ...command, seconds: 0 });
    const reached = [machine, ...fleet.reachedBy(machine)];
    const witnesses = fleet.members().filter((member) => !member.isHypervisor && !reached.includes(member));
    const without = [...((typeof plan !== "string" && plan.left_out) || []), ...witnesses.map(({ name }) => name)];
    this.request(machine, { ...command, without });
  }

  confirmDead(machine: Machine): void {
    if (machine.powered) return;
    const target = this.#anyAgent((candidate) => candidate !== machine);
    if (target !== undefined) this.fence(target, machine);
  }

  /** Runs `confirm-dead` on `at`, or `takeover` if a guest is given. */
  fence(at: Machine, { name }: Machine, guest?: string): void {
    const operator = operatorName;
    if (guest === undefined) this.request(at, { kind: "confirm-dead", host: name, operator });
    else this.request(at, { kind: "takeover", guest, from: name, operator });
  }

  /** Creates a voter on `by` if it has none, as after a disk wipe, and has it replace the voter on `out`. */
  replaceVoter(out: Machine, by: Machine, options: ChangeOptions = {}): void {
    this.#createVoter(by);
    if (!by.member) by.join();
    this.#requestVoterChange(out, by, options);
  }

  /** Retries while faults last, until the change has happened or another profile is requested. */
  changeProfile(name: ProfileName, options: ChangeOptions = {}, change = ++this.#profileChanges): void {
    const fleet = this.#fleet;
    const config = fleet.oracle.claims.latestConfig();
    if (change !== this.#profileChanges || config === undefined || config.profile.name === name) return;
    // Simulated hosts do not report their watchdog devices.
    const command = { kind: "change-profile", profile: name, ignore_watchdog: true, ...forceOf(options) } as const;
    const target = this.#anyAgent((machine) => this.#accepts(machine, command));
    const asked = target ?? fleet.members().find(({ isResponsive }) => isResponsive);
    if (asked !== undefined) this.request(asked, command);
    if (fleet.queue.nowMs < endOf(fleet.spec.faults, nodeCount(fleet.spec)))
      fleet.queue.after(retryMs, () => this.changeProfile(name, options, change), undefined);
  }

  /** Resets the quorum from one host's voter when no majority is left. Retries until the new voter set is active. */
  resetQuorum(
    target: Machine,
    planned: readonly Machine[],
    known: readonly Machine[],
    acceptedBy?: Machine["agent"],
  ): void {
    const fleet = this.#fleet;
    // The refusal names any other host that has been lost meanwhile, and the operator adds it.
    const lost = fleet.spec.faults.flatMap((fault) =>
      fault.kind === "power-loss" && fault.forMs >= forEverMs && fault.atMs < fleet.queue.nowMs
        ? fleet.machineAt(fault.host)
        : [],
    );
    const dead = [...new Set([...known, ...lost.filter((machine) => machine !== target)])];
    const among = planned.some((machine) => dead.includes(machine)) ? [target] : planned;
    // While the agent that has accepted the reset lives, a second reset elsewhere would split the fleet.
    const isInProgress = acceptedBy?.alive === true && !this.#lacksClaims(target, dead);
    const host = isInProgress ? target : this.#resetHost(target, dead);
    const voters = among.includes(host) ? among : among.map((machine) => (machine === target ? host : machine));
    if (fleet.oracle.claims.wasReset && this.#isActive(voterOf(host) ?? "")) return;
    for (const machine of voters) this.#createVoter(machine);
    fleet.queue.after(retryMs, () => this.resetQuorum(host, voters, dead, agent), undefined);
    const set = voters.map((machine) => ({ voter: voterOf(machine) ?? "", host: machine.name }));
    const agent = this.request(host, { ...resetWithout(dead), voters: set }) ? host.agent : acceptedBy;
  }

  /** Consecutive requests for a voter change that had no effect in a healthy fleet, or 0 if none is pending. */
  get unheard(): number {
    return Math.max(0, ...this.#failedRequests.values());
  }

  /** Only a request that names no voters is checked for whether its host still has the claims. */
  #resetHost(target: Machine, dead: readonly Machine[]): Machine {
    const fleet = this.#fleet;
    if (fleet.oracle.claims.wasReset || !target.isResponsive) return target;
    return [target, ...fleet.members()].find((machine) => this.#accepts(machine, resetWithout(dead))) ?? target;
  }

  /** Such a host takes the request, but then answers that the reset belongs on a surviving voter. */
  #lacksClaims(machine: Machine, dead: readonly Machine[]): boolean {
    const { claims } = this.#fleet.oracle;
    const voters = claims.configNumbered(storedConfigNumber(machine))?.voters ?? claims.latestConfig()?.voters ?? [];
    const survives = (host: string) => ![machine, ...dead].some(({ name }) => name === host);
    return !voters.some(({ voter }) => voter === voterOf(machine)) && voters.some(({ host }) => survives(host));
  }

  #accepts(machine: Machine, command: Command): boolean {
    return typeof dryRun(this.#fleet, machine, command) !== "string";
  }

  #ownerOf(guest: string): Machine | undefined {
    return this.#fleet.machineNamed(this.#fleet.oracle.claims.owner(guest)?.value.owner ?? "");
  }

  #createVoter(machine: Machine): void {
    if (voterOf(machine) !== undefined) return;
    const count = (this.#disks.get(machine.name) ?? 1) + 1;
    this.#disks.set(machine.name, count);
    machine.disk.records.set("voter-disk", { kind: "voter-disk", value: { voter: `${machine.name}-disk${count}` } });
    if (machine.member) machine.restartAgent();
  }

  #requestVoterChange(out: Machine, by: Machine, options: ChangeOptions): void {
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
      const command = { kind: "change-voters" as const, voters, ...forceOf(options) };
      if (target !== undefined && options.isUnchecked === true) this.send(target, command);
      else if (target !== undefined) this.request(target, command);
      const areFaultsOver = fleet.queue.nowMs > endOf(fleet.spec.faults, nodeCount(fleet.spec));
      if (areFaultsOver && by.isResponsive && hasQuorum(fleet)) this.#failedRequests.set(by.name, before + 1);
    }
    fleet.queue.after(retryMs, () => this.#requestVoterChange(out, by, options), undefined);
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

  /** Returns whether the agent has accepted the command. */
  request(machine: Machine, command: Command): boolean {
    return submit(this.#fleet, machine, command) !== undefined;
  }

  /** Bypasses the validation: for steps that an agent takes by itself, and to test the protocol's own refusals. */
  send(machine: Machine, command: OperatorCommand): void {
    sendStep(this.#fleet, machine, command);
  }
}

function resetWithout(dead: readonly Machine[]): Extract<Command, { kind: "reset-quorum" }> {
  const deadHosts = dead.map(({ name }) => name);
  return { kind: "reset-quorum", deadHosts, operator: operatorName, reason: "the majority of the voters is lost" };
}
