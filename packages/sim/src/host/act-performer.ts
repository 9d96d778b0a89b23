import { type Action, type ActionOutcome, type Deadline, eitherPassed, type HostEvent } from "@berth/claims";
import type { RecordService } from "../data/record-service.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";

interface Agent {
  readonly machine: ProcessHost;
  readonly records: RecordService | undefined;
  whenAwake(work: () => void): void;
}

/** Executes one agent's actions on the simulated hypervisor and storage. */
export class ActPerformer {
  readonly #agent: Agent;
  readonly #ports: HostPorts;
  readonly #onEnd: (end: HostEvent) => void;
  readonly #moves = new Map<string, { cancel(): void }>();

  constructor(agent: Agent, ports: HostPorts, onEnd: (end: HostEvent) => void) {
    this.#agent = agent;
    this.#ports = ports;
    this.#onEnd = onEnd;
  }

  perform(act: Action): void {
    const { hypervisor } = this.#agent.machine;
    const { flaws } = this.#ports;
    const answered = (answer: ActionOutcome | "held"): void => {
      if (act.kind === "destroy" && flaws.leavesWrites !== true) this.#agent.machine.storage.sever(act.guest);
      const end: HostEvent =
        answer === "held"
          ? { kind: "act-done", act, outcome: "failed", ...(flaws.heldIsFailed !== true && { awaits: "disk" }) }
          : { kind: "act-done", act, outcome: answer };
      this.#onEnd(end);
    };
    if (this.#ports.verbose && act.kind !== "clear-autostart") {
      this.#ports.say(this.#agent.machine.name, `${actWords[act.kind]} ${act.guest}: ${act.why}`);
    }
    switch (act.kind) {
      case "start-paused":
        this.#start(act, answered);
        return;
      case "resume":
        this.#resume(act, answered);
        return;
      case "suspend":
      case "destroy":
        hypervisor.call(act.kind, act.guest, false, answered);
        return;
      case "shutdown":
        hypervisor.shutdown(act.guest);
        this.#ports.queue.after(1, answered, "done" as const);
        return;
      case "fence-disk":
        this.#fenceDisk(act, answered);
        return;
      case "move":
        this.#moves.set(
          act.guest,
          this.#ports.move(this.#agent.machine.node, act, (end) => this.#onEnd({ kind: "act-done", act, ...end })),
        );
        return;
      case "cancel-move":
        this.#moves.get(act.guest)?.cancel();
        this.#ports.queue.after(1, answered, "done" as const);
        return;
      case "clear-autostart":
        this.#agent.machine.autostart.delete(act.guest);
        this.#ports.queue.after(1, answered, "done" as const);
        return;
    }
  }

  #start(act: Extract<Action, { kind: "start-paused" }>, answered: (answer: ActionOutcome | "held") => void): void {
    const { records, machine } = this.#agent;
    const operation = act.restores === true ? "restore" : "start";
    if (records === undefined) {
      machine.hypervisor.call(operation, act.guest, false, answered);
      return;
    }
    const started = (answer: ActionOutcome | "held"): void => {
      records.replicas.onStartEnded(act.guest, answer === "done");
      if (answer === "done") this.#agent.whenAwake(() => records.onStarted(act.guest, () => answered(answer)));
      else answered(answer);
    };
    records.prepareStart(act, (reason) => {
      if (reason === undefined) {
        machine.hypervisor.call(operation, act.guest, false, started);
        return;
      }
      this.#ports.say(machine.name, `does not start ${act.guest}: ${reason}`);
      this.#ports.queue.after(1, () => this.#onEnd({ kind: "act-done", act, outcome: "failed", reason }), undefined);
    });
  }

  /** Simulates the operator's disk fence command, which fails if this host cannot reach the storage. */
  #fenceDisk(act: Extract<Action, { kind: "fence-disk" }>, answered: (answer: ActionOutcome) => void): void {
    const { queue, random } = this.#ports;
    queue.after(
      random.between(50, 1_000),
      () => {
        const reached = this.#agent.machine.storage.lostMs === undefined;
        if (reached) this.#ports.fenceDisk(act.host, act.guest);
        answered(reached ? "done" : "failed");
      },
      undefined,
    );
  }

  #resume(act: Extract<Action, { kind: "resume" }>, answered: (answer: ActionOutcome | "held") => void): void {
    const denied = this.#ports.flaws.deniesResume === true;
    const isBegun = !this.#tooLate(act.notAfter);
    if (isBegun) this.#agent.machine.hypervisor.call("resume", act.guest, false, denied ? () => {} : answered);
    if (!isBegun || denied) this.#ports.queue.after(0, answered, "too-late" as const);
  }

  #tooLate(notAfter: Deadline): boolean {
    return this.#ports.flaws.ignoresNotAfter !== true && eitherPassed(notAfter, this.#agent.machine.now());
  }
}

const actWords: Readonly<Record<Action["kind"], string>> = {
  "start-paused": "starts (paused)",
  resume: "resumes",
  move: "moves",
  "cancel-move": "calls off the move of",
  suspend: "suspends",
  shutdown: "asks to stop",
  destroy: "destroys",
  "fence-disk": "fences the disk of",
  "clear-autostart": "clears autostart of",
};
