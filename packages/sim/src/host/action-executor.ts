import { type Action, type ActionOutcome, type Deadline, eitherPassed, type HostEvent } from "@berth/claims";
import { reasonOf } from "@berth/model/reason-of";
import { run } from "@berth/records/task";
import type { RecordDriver } from "../data/record-driver.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";

interface Agent {
  readonly machine: ProcessHost;
  readonly records: RecordDriver | undefined;
  whenAwake(work: () => void): void;
}

export class ActionExecutor {
  readonly #agent: Agent;
  readonly #ports: HostPorts;
  readonly #onEnd: (end: HostEvent) => void;
  readonly #moves = new Map<string, { cancel(): void }>();

  constructor(agent: Agent, ports: HostPorts, onEnd: (end: HostEvent) => void) {
    this.#agent = agent;
    this.#ports = ports;
    this.#onEnd = onEnd;
  }

  perform(action: Action): void {
    const { hypervisor } = this.#agent.machine;
    const { flaws } = this.#ports;
    const onResult = (result: ActionOutcome | "held"): void => {
      if (action.kind === "destroy" && flaws.leavesWrites !== true) this.#agent.machine.storage.sever(action.guest);
      const end: HostEvent =
        result === "held"
          ? { kind: "act-done", act: action, outcome: "failed", ...(flaws.heldIsFailed !== true && { awaits: "disk" }) }
          : { kind: "act-done", act: action, outcome: result };
      this.#onEnd(end);
    };
    if (this.#ports.verbose && action.kind !== "clear-autostart") {
      this.#ports.log(this.#agent.machine.name, `${actionVerbs[action.kind]} ${action.guest}: ${action.why}`);
    }
    switch (action.kind) {
      case "start-paused":
        this.#start(action, onResult);
        return;
      case "resume":
        this.#resume(action, onResult);
        return;
      case "suspend":
      case "destroy":
        hypervisor.call(action.kind, action.guest, false, onResult);
        return;
      case "shutdown":
        hypervisor.shutdown(action.guest);
        this.#ports.queue.after(1, onResult, "done" as const);
        return;
      case "fence-disk":
        this.#fenceDisk(action, onResult);
        return;
      case "move":
        this.#moves.set(
          action.guest,
          this.#ports.move(this.#agent.machine.node, action, (end) =>
            this.#onEnd({ kind: "act-done", act: action, ...end }),
          ),
        );
        return;
      case "cancel-move":
        this.#moves.get(action.guest)?.cancel();
        this.#ports.queue.after(1, onResult, "done" as const);
        return;
      case "clear-autostart":
        this.#agent.machine.autostart.delete(action.guest);
        this.#ports.queue.after(1, onResult, "done" as const);
        return;
    }
  }

  #start(action: Extract<Action, { kind: "start-paused" }>, onResult: (result: ActionOutcome | "held") => void): void {
    const { records, machine } = this.#agent;
    const operation = action.restores === true ? "restore" : "start";
    if (operation === "start") this.#ports.startBegan(machine.node, action.guest);
    if (records === undefined || !this.#ports.data.has(action.guest)) {
      machine.hypervisor.call(operation, action.guest, false, onResult);
      return;
    }
    run(records.startGuest(action.guest, action.requires, operation), (outcome) => {
      if (outcome.ok) {
        onResult(outcome.value);
        return;
      }
      const reason = reasonOf(outcome.error);
      this.#ports.log(machine.name, `does not start ${action.guest}: ${reason}`);
      this.#ports.queue.after(
        1,
        () => this.#onEnd({ kind: "act-done", act: action, outcome: "failed", reason }),
        undefined,
      );
    });
  }

  /** Simulates the operator's disk fence command, which fails if this host cannot reach the storage. */
  #fenceDisk(action: Extract<Action, { kind: "fence-disk" }>, onResult: (result: ActionOutcome) => void): void {
    const { queue, random } = this.#ports;
    queue.after(
      random.between(50, 1_000),
      () => {
        const reached = this.#agent.machine.storage.lostMs === undefined;
        if (reached && action.needsPowerOff) this.#ports.fencePower(action.host, action.inc);
        else if (reached) this.#ports.fenceDisk(action.host, action.guest);
        onResult(reached ? "done" : "failed");
      },
      undefined,
    );
  }

  #resume(action: Extract<Action, { kind: "resume" }>, onResult: (result: ActionOutcome | "held") => void): void {
    const denied = this.#ports.flaws.deniesResume === true;
    const isBegun = !this.#tooLate(action.notAfter);
    if (isBegun) this.#agent.machine.hypervisor.call("resume", action.guest, false, denied ? () => {} : onResult);
    if (!isBegun || denied) this.#ports.queue.after(0, onResult, "too-late" as const);
  }

  #tooLate(notAfter: Deadline): boolean {
    return this.#ports.flaws.ignoresNotAfter !== true && eitherPassed(notAfter, this.#agent.machine.now());
  }
}

const actionVerbs: Readonly<Record<Action["kind"], string>> = {
  "start-paused": "starts (paused)",
  resume: "resumes",
  move: "moves",
  "cancel-move": "cancels the migration of",
  suspend: "suspends",
  shutdown: "shuts down",
  destroy: "destroys",
  "fence-disk": "fences the disk of",
  "clear-autostart": "clears autostart of",
};
