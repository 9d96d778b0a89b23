/**
 * The power steps from a guest's current state to its goal, as a table by state and goal.
 *
 * Three rules apply. A guest is asked to shut down before it is destroyed, unless it cannot respond. A guest is started
 * or resumed only where it may run; a paused guest that may not run is destroyed, since it cannot shut down without
 * running. On a host with peers, a guest starts paused and is resumed after its claim has been checked again.
 */
import { isCloudType } from "@berth/model";
import type { GuestIntent } from "./guest-intent.ts";
import type { StartState } from "./start-state.ts";
import type { DomainStep } from "./step.ts";

export function powerSteps(
  intent: GuestIntent,
  start: StartState,
  shutdownTimeoutMs: number | undefined,
): DomainStep[] {
  const transitions = new PowerTransitions(intent, start, shutdownTimeoutMs);
  switch (intent.goal) {
    case "running":
      return transitions.toRunning();
    case "suspended":
      return intent.mayRun ? transitions.toSuspended() : transitions.toSuspendedWithoutStart();
    case "down":
    case "deleted":
      return transitions.toOff();
    case "unchanged":
      return [];
  }
}

export function startsGuest(steps: readonly { readonly kind: string }[]): boolean {
  return steps.some((step) => step.kind === "start-domain");
}

class PowerTransitions {
  readonly #intent: GuestIntent;
  readonly #start: StartState;
  readonly #timeoutMs: number | undefined;

  constructor(intent: GuestIntent, start: StartState, timeoutMs: number | undefined) {
    this.#intent = intent;
    this.#start = start;
    this.#timeoutMs = timeoutMs;
  }

  toRunning(): DomainStep[] {
    switch (this.#start.power) {
      case "unknown":
      case "running":
        return [];
      case "paused":
        return [this.#resume("it is paused and promised to run")];
      case "asleep":
        return [this.#step({ kind: "wake-domain" }, "it put itself to sleep and is promised to run")];
      case "absent":
      case "off":
        return this.#boot("it is promised to run");
      case "crashed":
        return [this.#clear(), ...this.#boot("it crashed and is promised to run", "restart")];
      case "shutting-down":
        return [this.#shutdown("it is shutting down"), ...this.#boot("it is promised to run", "restart")];
    }
  }

  toSuspended(): DomainStep[] {
    switch (this.#start.power) {
      case "unknown":
        return [];
      case "running":
        return [this.#suspend()];
      case "paused":
      case "asleep":
        return [];
      case "absent":
      case "off":
        return [this.#startPaused("it is promised to be suspended")];
      case "crashed":
        return [this.#clear(), this.#startPaused("it crashed and is promised to be suspended")];
      case "shutting-down":
        return [this.#shutdown("it is shutting down"), this.#startPaused("it is promised to be suspended")];
    }
  }

  /** Steps for the goal `suspended` where the guest may not run: nothing is started, and nothing may wake by itself. */
  toSuspendedWithoutStart(): DomainStep[] {
    switch (this.#start.power) {
      case "unknown":
        return [];
      case "running":
        return [this.#suspend()];
      case "absent":
      case "off":
      case "paused":
        return [];
      case "crashed":
        return [this.#clear()];
      case "asleep":
        return [this.#destroy("it is in a sleep state from which it could wake, and may not run here")];
      case "shutting-down":
        return [this.#shutdown("it is shutting down")];
    }
  }

  toOff(): DomainStep[] {
    switch (this.#start.power) {
      case "unknown":
      case "absent":
      case "off":
        return [];
      case "running":
        return [this.#shutdown(this.#whyOff())];
      case "shutting-down":
        return [this.#shutdown("it is shutting down")];
      case "crashed":
        return [this.#clear()];
      case "asleep":
        return [this.#destroy(`${this.#whyOff()}; it is asleep and cannot respond to a shutdown request`)];
      case "paused":
        if (isCloudType(this.#intent.promise.type)) return [this.#destroy(`${this.#whyOff()}; it is stopped already`)];
        if (!this.#intent.mayRun) {
          return [this.#destroy(`${this.#whyOff()}; paused, and not to run here, it cannot power off`)];
        }
        return [this.#resume("it is paused and cannot respond to a shutdown request"), this.#shutdown(this.#whyOff())];
    }
  }

  #whyOff(): string {
    if (this.#intent.goal === "deleted") return "it is promised to be deleted";
    return this.#intent.promise.state === "down" ? "it is promised to be down" : "it may not run here";
  }

  #boot(reason: string, tag: "live" | "restart" = "live"): DomainStep[] {
    if (!this.#intent.hasPeers) {
      const restored = this.#start.managedSave ? `${reason}; its saved memory is restored` : reason;
      return [this.#step({ kind: "start-domain", paused: false, discardSave: false }, restored, tag)];
    }
    return [
      this.#startPaused(`${reason}; paused until its claim is confirmed`, tag),
      this.#resume("its claim is confirmed and it is promised to run"),
    ];
  }

  #startPaused(reason: string, tag: "live" | "restart" = "live"): DomainStep {
    // Memory that was saved here may be older than the disk, which another host may have written since.
    const discardSave = this.#intent.hasPeers && this.#start.managedSave;
    const discarded = discardSave ? `${reason}; its saved memory may be older than its disk and is discarded` : reason;
    return this.#step({ kind: "start-domain", paused: true, discardSave }, discarded, tag);
  }

  #resume(reason: string): DomainStep {
    return this.#step({ kind: "resume-domain" }, reason);
  }

  #suspend(): DomainStep {
    const isPromised = this.#intent.promise.state === "suspended";
    return this.#step(
      { kind: "suspend-domain" },
      isPromised ? "it is promised to be suspended" : "it may not run here",
    );
  }

  #shutdown(reason: string): DomainStep {
    const timeoutMs = this.#timeoutMs;
    const time = timeoutMs === undefined ? ({ timeoutMs: 60_000, awaitsWrites: true } as const) : { timeoutMs };
    return this.#step({ kind: "shutdown-domain", ...time }, reason);
  }

  #destroy(reason: string): DomainStep {
    return this.#step({ kind: "destroy-domain" }, reason);
  }

  /** A crashed guest may have left its process behind. */
  #clear(): DomainStep {
    return this.#destroy("it crashed, and its remaining process is destroyed");
  }

  #step<Kind extends StepBody>(body: Kind, reason: string, tag: "live" | "restart" = "live"): DomainStep {
    return { ...body, domain: this.#intent.promise.name, reason, tag };
  }
}

type StepBody =
  | { readonly kind: "start-domain"; readonly paused: boolean; readonly discardSave: boolean }
  | { readonly kind: "shutdown-domain"; readonly timeoutMs: number; readonly awaitsWrites?: true }
  | { readonly kind: "resume-domain" | "wake-domain" | "suspend-domain" | "destroy-domain" };
