import { type Guard, grantMs, profiles } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import { recoveryMs } from "../seeds/generate-fleet.ts";
import {
  type FleetSpec,
  type GuestSpec,
  idleGuests,
  nodeCount,
  nodeName,
  type ProfileName,
  type Timing,
} from "../world/fleet-spec.ts";
import { readGuest } from "./guest-line.ts";
import { readFault, readProfile, ScenarioError, Tokens } from "./text.ts";

export interface Scenario {
  readonly spec: FleetSpec;
  readonly runMs: number;
  readonly expectations: readonly Expectation[];
}

/** An expected state at a given time. `line` is its line number in the commands file. */
export type Expectation = { readonly atMs: number; readonly line: number } & (
  | { readonly kind: "on"; readonly guest: string; readonly nodes: readonly number[] }
  | { readonly kind: "paused"; readonly guest: string; readonly node: number }
  | { readonly kind: "off"; readonly guest: string; readonly node: number }
  /** Exactly one copy executes, on any host. */
  | { readonly kind: "once"; readonly guest: string }
  /** The guest has booted this many times so far. A live migration or a pause is not a boot. */
  | { readonly kind: "boots"; readonly guest: string; readonly count: number }
  /** The number of executing guests on each host, in host order. */
  | { readonly kind: "loads"; readonly counts: readonly number[] }
  /** The newest phase of each job that any host has stored, in the order of their commands. */
  | { readonly kind: "jobs"; readonly phases: readonly string[] }
  | { readonly kind: "whole" }
  | { readonly kind: "violation"; readonly code: string }
);

/** @throws ScenarioError with code SCENARIO_SYNTAX */
export function parseScenario(text: string): Scenario {
  const draft = new Draft();
  for (const [index, raw] of text.split("\n").entries()) {
    const tokens = raw
      .replace(/#.*/, "")
      .split(/\s+/)
      .filter((token) => token !== "");
    if (tokens.length > 0) draft.read(draft.words(index + 1, tokens));
  }
  return draft.finish();
}

class Draft {
  #hosts = 3;
  #witnesses = 0;
  #spares = 0;
  #voters: number[] | undefined;
  #profile: ProfileName = "lan";
  #timing: Timing = "steady";
  #seed = 1;
  #memoryGib = 64;
  #blocksDatagrams = false;
  #isOrderly = false;
  #hasPowerFence = false;
  #guards: Record<number, Guard | "none"> = {};
  #hasStandby = true;
  #settings: NonNullable<FleetSpec["settings"]> = {};
  #guests: GuestSpec[] = [];
  #faults: Fault[] = [];
  #expectations: Expectation[] = [];
  #runMs = 60_000;

  words(line: number, tokens: readonly string[]): Tokens {
    const guestOf = (name: string): number | undefined => {
      const at = this.#guests.findIndex((guest) => guest.name === name);
      return at < 0 ? undefined : at;
    };
    return new Tokens(line, tokens, (name) => this.#nodeOf(name), guestOf);
  }

  read(tokens: Tokens): void {
    const command = tokens.word();
    switch (command) {
      case "hosts":
        this.#hosts = tokens.number();
        break;
      case "witness":
        this.#witnesses = tokens.number();
        break;
      case "spares":
        this.#spares = tokens.number();
        break;
      case "voters":
        this.#voters = tokens.nodes();
        break;
      case "profile":
        this.#profile = readProfile(tokens);
        break;
      case "timing":
        this.#timing = readTiming(tokens);
        break;
      case "seed":
        this.#seed = tokens.number();
        break;
      case "gib":
        this.#memoryGib = tokens.number();
        break;
      case "watchdog": {
        const word = tokens.word();
        const guard = word === "none" || word === "unguarded" ? word : Number.parseFloat(word) * 1_000;
        for (const node of tokens.nodes()) this.#guards[node] = guard;
        break;
      }
      case "power-fence":
        this.#hasPowerFence = true;
        break;
      case "tcp-only":
        this.#blocksDatagrams = true;
        break;
      case "no-standby":
        this.#hasStandby = false;
        break;
      case "orderly":
        this.#isOrderly = true;
        break;
      case "power-up-wait":
        this.#settings = { ...this.#settings, powerUpWaitMs: tokens.timeMs() };
        break;
      case "balance":
        this.#settings = { ...this.#settings, balances: true };
        break;
      case "guest":
        this.#guests.push(readGuest(tokens, this.#hypervisors()));
        break;
      case "idle-guests":
        this.#guests.push(...idleGuests(tokens.number()));
        break;
      case "at":
        this.#readAt(tokens);
        break;
      case "run":
        this.#runMs = tokens.timeMs();
        break;
      case "expect":
        this.#readExpectation(tokens, Number.NaN);
        break;
      default:
        throw new ScenarioError(tokens.line, `"${command}" is not a command`);
    }
    tokens.end();
  }

  finish(): Scenario {
    const voters = this.#voters ?? defaultVoters(this.#hosts + this.#witnesses);
    const { fenceMs, rho } = profiles[this.#profile];
    const spec: FleetSpec = {
      seed: this.#seed,
      profile: this.#profile,
      guards: this.#guards,
      hasPowerFence: this.#hasPowerFence,
      hosts: this.#hosts,
      witnesses: this.#witnesses,
      spares: this.#spares,
      voters,
      memoryGib: this.#memoryGib,
      blocksDatagrams: this.#blocksDatagrams,
      settings: this.#settings,
      ...(!this.#hasStandby && { withoutStandby: this.#hypervisors() }),
      ...(this.#isOrderly && { isOrderly: true }),
      guests: this.#guests,
      rho: this.#timing === "steady" ? 0 : rho,
      timing: this.#timing,
      faults: this.#faults,
      tailMs: recoveryMs(grantMs(profiles[this.#profile]), fenceMs, this.#hosts),
    };
    const last = this.#runMs - 1;
    const expectations = this.#expectations.map((e) => (Number.isNaN(e.atMs) ? { ...e, atMs: last } : e));
    return { spec, runMs: this.#runMs, expectations };
  }

  #nodeOf(name: string): number | undefined {
    const shape = { hosts: this.#hosts, witnesses: this.#witnesses, spares: this.#spares } as FleetSpec;
    for (let node = 0; node < nodeCount(shape); node++) if (nodeName(shape, node) === name) return node;
    return undefined;
  }

  #readAt(tokens: Tokens): void {
    const atMs = tokens.timeMs();
    if (tokens.take("expect")) {
      this.#readExpectation(tokens, atMs);
      return;
    }
    const body = readFault(tokens) ?? tokens.fail(`"${tokens.next ?? ""}" is not a fault`);
    this.#faults.push({ atMs, ...body });
  }

  #readExpectation(tokens: Tokens, atMs: number): void {
    const { line } = tokens;
    if (tokens.take("whole")) this.#expectations.push({ kind: "whole", atMs, line });
    else if (tokens.take("jobs")) {
      const phases: string[] = [];
      while (!tokens.done) phases.push(tokens.word());
      this.#expectations.push({ kind: "jobs", phases, atMs, line });
    } else if (tokens.take("loads"))
      this.#expectations.push({
        kind: "loads",
        counts: Array.from({ length: this.#hosts }, () => tokens.number()),
        atMs,
        line,
      });
    else if (tokens.take("violation"))
      this.#expectations.push({ kind: "violation", code: tokens.word("a code"), atMs, line });
    else {
      const guest = this.#guests[tokens.guest()]?.name ?? "";
      if (tokens.take("once")) this.#expectations.push({ kind: "once", guest, atMs, line });
      else if (tokens.take("boots"))
        this.#expectations.push({ kind: "boots", guest, count: tokens.number(), atMs, line });
      else if (tokens.take("nowhere")) this.#expectations.push({ kind: "on", guest, nodes: [], atMs, line });
      else if (tokens.take("on")) this.#expectations.push({ kind: "on", guest, nodes: tokens.nodes(), atMs, line });
      else if (tokens.take("paused")) {
        tokens.expect("on");
        this.#expectations.push({ kind: "paused", guest, node: tokens.node(), atMs, line });
      } else {
        tokens.expect("off");
        tokens.expect("on");
        this.#expectations.push({ kind: "off", guest, node: tokens.node(), atMs, line });
      }
    }
  }

  #hypervisors(): readonly number[] {
    return Array.from({ length: this.#hosts + this.#spares }, (_, i) => (i < this.#hosts ? i : i + this.#witnesses));
  }
}

function readTiming(tokens: Tokens): Timing {
  const name = tokens.word("a timing");
  if (name === "steady" || name === "ordinary" || name === "adversarial") return name;
  return tokens.fail(`"${name}" is not steady, ordinary or adversarial`);
}

function defaultVoters(members: number): number[] {
  return members < 3 ? [0] : members < 10 ? [0, 1, 2] : [0, 1, 2, 3, 4];
}
