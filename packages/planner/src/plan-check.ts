/**
 * An independent safety check of a finished plan.
 *
 * The checker shares no code with the planner. From the promises, the ownership and the observation, it simulates the
 * steps on a small model and looks for anything that must never happen, such as running a guest where it may not run,
 * removing a definition that policy does not delete, or touching something undeclared. A planner bug then costs an
 * error message rather than a guest.
 */
import { descend, normalUuid, parseXml, textOf } from "@berth/domain-xml";
import { type EnvironmentPromise, isCloudType, type Observation, type ObservedDomain } from "@berth/model";
import type { OwnershipMap, Plan, PromisePlan } from "./plan-types.ts";
import type { Step } from "./step.ts";

export interface PlanViolation {
  readonly code: PlanViolationCode;
  readonly name: string;
  readonly message: string;
}

/**
 * Stable codes. A guest or network:
 * - is touched although undeclared (`UNDECLARED`), by another's promise (`OTHER_NAME`), or by two promises
 *   (`CONFLICTING_PROMISES`);
 * - runs where it may not (`RUNS_WITHOUT_OWNERSHIP`, `RUNS_AGAINST_PROMISE`), before its claim is confirmed
 *   (`STARTS_UNPAUSED`), or by autostart (`AUTOSTARTS_GUEST`);
 * - is stopped although promised (`STOPS_PROMISED_GUEST`, `CUTS_PROMISED_NETWORK`), or without a known owner
 *   (`STOPS_UNDECIDED_GUEST`);
 * - loses its definition (`UNDEFINES_WITHOUT_DELETE`) or its identity (`DEFINES_ANOTHER`);
 * - gets any step while its state is unknown (`TOUCHES_UNKNOWN_GUEST`).
 *
 * `VOLUME_PATH` is a disk path that is not plain and absolute, and `STAGE_ORDER` means that stages are out of order.
 */
export type PlanViolationCode =
  | "UNDECLARED"
  | "OTHER_NAME"
  | "CONFLICTING_PROMISES"
  | "RUNS_WITHOUT_OWNERSHIP"
  | "RUNS_AGAINST_PROMISE"
  | "STARTS_UNPAUSED"
  | "STOPS_PROMISED_GUEST"
  | "STOPS_UNDECIDED_GUEST"
  | "UNDEFINES_WITHOUT_DELETE"
  | "DEFINES_ANOTHER"
  | "AUTOSTARTS_GUEST"
  | "CUTS_PROMISED_NETWORK"
  | "VOLUME_PATH"
  | "TOUCHES_UNKNOWN_GUEST"
  | "STAGE_ORDER";

export interface CheckContext {
  readonly promises: readonly EnvironmentPromise[];
  readonly ownership: OwnershipMap;
  readonly observation: Observation;
}

/** Returns every violation in the plan. If there is any, no step of the plan may be performed. Never throws. */
export function checkPlan(plan: Plan, context: CheckContext): readonly PlanViolation[] {
  const check = new PlanCheck(context);
  let stage = 0;
  for (const item of plan.items) {
    if (item.stage < stage)
      check.add("STAGE_ORDER", item.promise.name, `stage ${item.stage} comes after stage ${stage}`);
    stage = Math.max(stage, item.stage);
    if (item.steps.length > 0) check.checkItem(item);
  }
  return check.violations;
}

interface ModelGuest {
  running: boolean;
  active: boolean;
}

/** Steps that do not change whether a guest runs. */
const harmless: ReadonlySet<Step["kind"]> = new Set([
  "define-domain",
  "change-device",
  "set-metadata",
  "limit-disk",
  "limit-guest",
  "set-iothreads",
  "pin-thread",
  "set-domain-autostart",
  "create-volume",
  "grow-volume",
]);

class PlanCheck {
  readonly violations: PlanViolation[] = [];
  readonly #declared: ReadonlySet<EnvironmentPromise>;
  readonly #domains: ReadonlyMap<string, ObservedDomain>;
  readonly #networkUuids: ReadonlyMap<string, string>;
  readonly #ownership: OwnershipMap;
  readonly #planned = new Set<string>();
  readonly #states = new Map<string, Set<string>>();

  constructor(context: CheckContext) {
    this.#declared = new Set(context.promises);
    this.#domains = new Map(context.observation.domains.map((domain) => [domain.name, domain]));
    this.#networkUuids = new Map(context.observation.networks.map((network) => [network.name, network.uuid]));
    this.#ownership = context.ownership;
    for (const { kind, name, state, hostHolds } of context.promises) {
      const states = this.#states.get(`${kind} ${name}`) ?? new Set();
      this.#states.set(`${kind} ${name}`, states.add(`${state} ${hostHolds}`));
    }
  }

  add(code: PlanViolationCode, name: string, message: string): void {
    this.violations.push({ code, name, message });
  }

  checkItem(item: PromisePlan): void {
    const { kind, name } = item.promise;
    const key = `${kind} ${name}`;
    if (!this.#declared.has(item.promise)) this.add("UNDECLARED", name, "no promise declares it");
    const isConflict = this.#planned.has(key) || (this.#states.get(key)?.size ?? 0) > 1;
    if (isConflict) this.add("CONFLICTING_PROMISES", name, "two promises about it lead to steps");
    this.#planned.add(key);
    for (const step of item.steps) this.#checkTarget(item.promise, step);
    if (kind === "guest") this.#walkGuest(item.promise, item.steps);
    else this.#checkNetwork(item.promise, item.steps);
  }

  #checkTarget(promise: EnvironmentPromise, step: Step): void {
    const target = "network" in step ? step.network : step.domain;
    const kind = "network" in step ? "network" : "guest";
    if (target === promise.name && kind === promise.kind) return;
    this.add("OTHER_NAME", promise.name, `${step.kind} is about ${kind} ${target}`);
  }

  #walkGuest(promise: EnvironmentPromise, steps: readonly Step[]): void {
    const observed = this.#domains.get(promise.name);
    if (observed?.state === "unknown") {
      this.add("TOUCHES_UNKNOWN_GUEST", promise.name, "its state is unknown, so no step is safe");
      return;
    }
    const wasRunning = observed !== undefined && ["running", "blocked"].includes(observed.state);
    const guest: ModelGuest = { running: wasRunning, active: wasRunning || observed?.state === "paused" };
    for (const step of steps) this.#walkStep(promise, guest, step, observed);
    const wantsRunning = this.#mayRun(promise) && (promise.state === "create" || promise.state === "running");
    const changesPower = steps.some((step) => !harmless.has(step.kind));
    if (guest.running && !wantsRunning && changesPower)
      this.add("RUNS_AGAINST_PROMISE", promise.name, "it runs when all steps are done");
    if (wasRunning && wantsRunning && !guest.running) {
      this.add("STOPS_PROMISED_GUEST", promise.name, "it runs, is promised to run, and is stopped");
    }
  }

  #walkStep(promise: EnvironmentPromise, guest: ModelGuest, step: Step, observed: ObservedDomain | undefined): void {
    const { name } = promise;
    switch (step.kind) {
      case "start-domain":
        this.#requireOwnership(promise, "started");
        if (!step.paused && this.#ownership.get(name)?.kind !== "sole") {
          this.add("STARTS_UNPAUSED", name, "it starts running before its claim is confirmed");
        }
        guest.active = true;
        guest.running = !step.paused;
        return;
      case "resume-domain":
      case "wake-domain":
        this.#requireOwnership(promise, step.kind === "resume-domain" ? "resumed" : "woken");
        guest.active = true;
        guest.running = true;
        return;
      case "suspend-domain":
        this.#requireDecision(promise, step.kind);
        guest.running = false;
        return;
      case "shutdown-domain":
      case "destroy-domain":
        this.#requireDecision(promise, step.kind);
        if (guest.running && this.#mayRun(promise) && (promise.state === "create" || promise.state === "running")) {
          this.add("STOPS_PROMISED_GUEST", name, `${step.kind}, though it runs and is promised to run`);
        }
        guest.running = false;
        guest.active = false;
        return;
      case "undefine-domain":
        if (promise.state !== "delete")
          this.add("UNDEFINES_WITHOUT_DELETE", name, "policy does not promise to delete it");
        // Terminating an instance also stops it, whereas an undefined domain keeps running.
        if (isCloudType(promise.type)) guest.running = false;
        else if (guest.active) this.add("UNDEFINES_WITHOUT_DELETE", name, "it is undefined while it is active");
        return;
      case "remove-managed-save":
        return;
      case "define-domain":
        if (isCloudType(promise.type)) {
          this.#checkRequest(name, step.xml);
          return;
        }
        for (const xml of step.otherwise === undefined ? [step.xml] : [step.xml, step.otherwise]) {
          this.#checkDefinition(name, xml, "domain", observed?.uuid);
        }
        return;
      case "set-domain-autostart":
        if (step.autostart) this.add("AUTOSTARTS_GUEST", name, "libvirt would start it without asking who owns it");
        return;
      case "create-volume":
      case "grow-volume":
        if (!/^(?:\/|\[[^\]]+\] [^/])/.test(step.path) || step.path.split("/").includes("..")) {
          this.add("VOLUME_PATH", name, `${step.path} is not a plain absolute path`);
        }
        return;
      default:
        return;
    }
  }

  #requireOwnership(promise: EnvironmentPromise, what: string): void {
    if (!this.#mayRun(promise)) {
      this.add("RUNS_WITHOUT_OWNERSHIP", promise.name, `it is ${what}, but this host may not run it`);
    }
  }

  /** A guest that is promised to run may be stopped only if its owner is known. */
  #requireDecision(promise: EnvironmentPromise, what: string): void {
    const ownership = this.#ownership.get(promise.name);
    const isKnown = ownership !== undefined && (ownership.kind !== "elsewhere" || ownership.owner !== undefined);
    if (isKnown || !promise.hostHolds || (promise.state !== "create" && promise.state !== "running")) return;
    this.add("STOPS_UNDECIDED_GUEST", promise.name, `${what}, though no host is known to own it`);
  }

  #mayRun(promise: EnvironmentPromise): boolean {
    const ownership = this.#ownership.get(promise.name)?.kind;
    return promise.hostHolds && (ownership === "sole" || ownership === "holds");
  }

  #checkNetwork(promise: EnvironmentPromise, steps: readonly Step[]): void {
    const wantsActive = promise.hostHolds && (promise.state === "create" || promise.state === "running");
    for (const step of steps) {
      if (step.kind === "undefine-network" && promise.state !== "delete") {
        this.add("UNDEFINES_WITHOUT_DELETE", promise.name, "policy does not promise to delete the network");
      }
      if (step.kind === "stop-network" && wantsActive) {
        this.add("CUTS_PROMISED_NETWORK", promise.name, "it is promised to run and is stopped");
      }
      if (step.kind === "define-network") {
        this.#checkDefinition(promise.name, step.xml, "network", this.#networkUuids.get(promise.name));
      }
    }
  }

  /** A launch request must not set the number of instances. */
  #checkRequest(name: string, text: string): void {
    if (!/"(?:Min|Max)Count"/.test(text)) return;
    this.add("DEFINES_ANOTHER", name, "the request sets an instance count (MinCount or MaxCount)");
  }

  #checkDefinition(name: string, xml: string, element: string, observedUuid: string | undefined): void {
    const parse = parseXml(xml);
    if (!parse.ok || parse.root.name !== element) {
      this.add("DEFINES_ANOTHER", name, `the XML to define is not a ${element}`);
      return;
    }
    const defined = descend(parse.root, "name");
    const uuid = descend(parse.root, "uuid");
    if (defined === undefined || textOf(defined) !== name) {
      this.add("DEFINES_ANOTHER", name, "the XML to define has another name");
    }
    const stated = uuid === undefined ? undefined : normalUuid(textOf(uuid));
    if (observedUuid !== undefined && stated !== normalUuid(observedUuid)) {
      this.add("DEFINES_ANOTHER", name, "the XML to define has a different UUID than the existing one");
    }
  }
}
