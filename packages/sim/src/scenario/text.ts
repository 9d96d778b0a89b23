import type { HoldSubject } from "@berth/claims";
import { profiles } from "@berth/claims";
import type { FaultBody } from "../faults/faults.ts";
import { type JobCommand, jobCommands } from "../jobs/commands.ts";
import type { ProfileName } from "../world/fleet-spec.ts";

/**
 * A syntax error in a scenario's commands. There is one command per line:
 *
 *    hosts 3
 *    guest web1 on h1 h2
 *    at 20s power-loss h1 for 60s
 *    at 40s expect web1 on h2
 *    run 120s
 *
 * Tokens are separated by whitespace, `#` begins a comment, and times have the unit `ms`, `s` or `m`.
 */
export class ScenarioError extends Error {
  readonly code = "SCENARIO_SYNTAX";

  constructor(line: number, text: string) {
    super(`line ${line}: ${text}`);
  }
}

export class Tokens {
  readonly line: number;
  readonly #tokens: readonly string[];
  #at = 0;
  readonly #nodeOf: (name: string) => number | undefined;
  readonly #guestOf: (name: string) => number | undefined;

  constructor(
    line: number,
    tokens: readonly string[],
    nodeOf: (name: string) => number | undefined,
    guestOf: (name: string) => number | undefined,
  ) {
    this.line = line;
    this.#tokens = tokens;
    this.#nodeOf = nodeOf;
    this.#guestOf = guestOf;
  }

  get done(): boolean {
    return this.#at >= this.#tokens.length;
  }

  get next(): string | undefined {
    return this.#tokens[this.#at];
  }

  fail(text: string): never {
    throw new ScenarioError(this.line, text);
  }

  word(what = "a word"): string {
    const word = this.#tokens[this.#at++];
    return word ?? this.fail(`${what} is missing at the end`);
  }

  take(word: string): boolean {
    if (this.next !== word) return false;
    this.#at += 1;
    return true;
  }

  expect(word: string): void {
    if (!this.take(word)) this.fail(`expected "${word}", found "${this.next ?? "the end"}"`);
  }

  end(): void {
    if (!this.done) this.fail(`unexpected "${this.next}" at the end`);
  }

  number(): number {
    const word = this.word("a number");
    const value = word.endsWith("%") ? Number(word.slice(0, -1)) / 100 : Number(word);
    return Number.isFinite(value) ? value : this.fail(`"${word}" is not a number`);
  }

  timeMs(): number {
    const word = this.word("a time");
    const match = /^(\d+(?:\.\d+)?)(ms|s|m)$/.exec(word);
    if (match === null) return this.fail(`"${word}" is not a time such as 20s or 500ms`);
    const unit = match[2] === "ms" ? 1 : match[2] === "s" ? 1000 : 60_000;
    return Math.round(Number(match[1]) * unit);
  }

  node(): number {
    const word = this.word("a host");
    return this.#nodeOf(word) ?? this.fail(`there is no host "${word}"`);
  }

  nodes(): number[] {
    const nodes: number[] = [];
    while (this.next !== undefined && this.#nodeOf(this.next) !== undefined) nodes.push(this.node());
    return nodes;
  }

  guest(): number {
    const word = this.word("a guest");
    return this.#guestOf(word) ?? this.fail(`there is no guest "${word}"`);
  }

  storage(): "shared" | "local" {
    const word = this.word("shared or local");
    return word === "shared" || word === "local" ? word : this.fail(`"${word}" is not shared or local`);
  }

  protocol(): "tcp" | "udp" {
    const word = this.word("tcp or udp");
    return word === "tcp" || word === "udp" ? word : this.fail(`"${word}" is not tcp or udp`);
  }

  forMs(): number {
    this.expect("for");
    return this.timeMs();
  }
}

/** Reads the fault that follows `at TIME`. Returns undefined if the next token is not a kind of fault. */
export function readFault(tokens: Tokens): FaultBody | undefined {
  const kind = tokens.next as FaultBody["kind"] | undefined;
  const reader = kind === undefined ? undefined : readers[kind];
  if (reader === undefined) return undefined;
  tokens.word();
  return reader(tokens);
}

const readers: Readonly<Record<FaultBody["kind"], (tokens: Tokens) => FaultBody>> = {
  partition: (w) => ({ kind: "partition", side: w.nodes(), forMs: w.forMs() }),
  "one-way": (w) => {
    const from = w.node();
    w.expect("to");
    return { kind: "one-way", from, to: w.node(), forMs: w.forMs() };
  },
  deaf: (w) => ({ kind: "deaf", host: w.node(), forMs: w.forMs() }),
  mute: (w) => ({ kind: "mute", host: w.node(), forMs: w.forMs() }),
  outage: (w) => ({ kind: "outage", forMs: w.forMs() }),
  "network-reload": (w) => ({ kind: "network-reload", host: w.node(), forMs: w.forMs() }),
  "storage-cut": (w) => ({ kind: "storage-cut", hosts: w.nodes(), forMs: w.forMs() }),
  weather: (w) => {
    w.expect("loss");
    const loss = w.number();
    w.expect("doubled");
    const duplicate = w.number();
    w.expect("late");
    const late = w.number();
    w.expect("by");
    return { kind: "weather", loss, duplicate, late, lateMs: w.timeMs(), forMs: w.forMs() };
  },
  delay: (w) => {
    const host = w.node();
    w.expect("out");
    const outMs = w.timeMs();
    w.expect("in");
    return { kind: "delay", host, outMs, inMs: w.timeMs(), forMs: w.forMs() };
  },
  job: (w) => {
    const command = w.word("a command") as JobCommand;
    if (!(command in jobCommands)) w.fail(`"${command}" is not one of ${Object.keys(jobCommands).join(", ")}`);
    const guest = w.take("of") ? { guest: w.guest() } : {};
    w.expect("on");
    return { kind: "job", command, ...guest, host: w.node(), forMs: w.forMs() };
  },
  "stuck-tools": (w) => ({ kind: "stuck-tools", host: w.node(), forMs: w.forMs() }),
  "damaged-job": (w) => ({ kind: "damaged-job", host: w.node() }),
  snapshot: (w) => ({ kind: "snapshot", guest: w.guest() }),
  "definition-edit": (w) => ({ kind: "definition-edit", guest: w.guest() }),
  "offline-change": (w) => {
    const guest = w.guest();
    if (w.take("disk")) return { kind: "offline-change", guest, what: "disk" };
    w.expect("firmware");
    return { kind: "offline-change", guest, what: "firmware" };
  },
  "slow-records": (w) => {
    const hosts = w.nodes();
    w.expect("by");
    return { kind: "slow-records", hosts, slowMs: w.timeMs(), forMs: w.forMs() };
  },
  "failing-records": (w) => ({ kind: "failing-records", hosts: w.nodes(), forMs: w.forMs() }),
  "disk-move": (w) => ({ kind: "disk-move", guest: w.guest(), to: w.storage() }),
  "firmware-write": (w) => ({ kind: "firmware-write", guest: w.guest() }),
  "half-copy": (w) => ({ kind: "half-copy", guest: w.guest(), forMs: w.forMs() }),
  "stale-copy": (w) => ({ kind: "stale-copy", host: w.node(), guest: w.guest(), forMs: w.forMs() }),
  "link-cut": (w) => ({ kind: "link-cut", guest: w.guest(), forMs: w.forMs() }),
  "replica-fails": (w) => ({ kind: "replica-fails", guest: w.guest(), host: w.node(), forMs: w.forMs() }),
  "accept-data": (w) => ({ kind: "accept-data", guest: w.guest(), host: w.node() }),
  lacks: (w) => ({ kind: "lacks", host: w.node(), guest: w.guest(), forMs: w.forMs() }),
  "agent-crash": (w) => ({ kind: "agent-crash", host: w.node(), forMs: w.forMs() }),
  "agent-stall": (w) => ({ kind: "agent-stall", host: w.node(), forMs: w.forMs() }),
  "streams-lost": (w) => ({ kind: "streams-lost", host: w.node(), forMs: w.forMs() }),
  blocked: (w) => {
    const host = w.node();
    return { kind: "blocked", host, protocol: w.protocol(), direction: "both", forMs: w.forMs() };
  },
  "mistaken-confirm-dead": (w) => {
    const host = w.node();
    w.expect("on");
    return { kind: "mistaken-confirm-dead", host, on: w.node() };
  },
  "agent-stop": (w) => ({ kind: "agent-stop", host: w.node(), forMs: w.forMs() }),
  "deadman-stop": (w) => ({ kind: "deadman-stop", host: w.node(), forMs: w.forMs() }),
  "both-stopped": (w) => ({ kind: "both-stopped", host: w.node(), forMs: w.forMs() }),
  "agent-restart": (w) => ({ kind: "agent-restart", host: w.node() }),
  "assign-names": (w) => w.fail("a scenario has no succession of guests"),
  "reuse-name": (w) => ({ kind: "reuse-name", guest: w.guest(), forMs: w.forMs() }),
  "wipe-disk": (w) => ({ kind: "wipe-disk", host: w.node(), forMs: w.forMs() }),
  "slow-disk": (w) => {
    const host = w.node();
    w.expect("by");
    return { kind: "slow-disk", host, slowMs: w.timeMs(), forMs: w.forMs() };
  },
  "slow-requests": (w) => {
    const host = w.node();
    w.expect("by");
    return { kind: "slow-requests", host, requestMs: w.timeMs(), forMs: w.forMs() };
  },
  "power-loss": (w) => ({ kind: "power-loss", host: w.node(), forMs: w.forMs() }),
  "fleet-power-cut": (w) => {
    const forMs = w.forMs();
    w.expect("stagger");
    return { kind: "fleet-power-cut", forMs, staggerMs: w.timeMs() };
  },
  freeze: (w) => ({ kind: "freeze", host: w.node(), forMs: w.forMs() }),
  "blind-freeze": (w) => ({ kind: "blind-freeze", host: w.node(), forMs: w.forMs() }),
  "libvirtd-restart": (w) => ({ kind: "libvirtd-restart", host: w.node(), forMs: w.forMs() }),
  "slow-hypervisor": (w) => {
    const host = w.node();
    w.expect("times");
    return { kind: "slow-hypervisor", host, factor: w.number(), forMs: w.forMs() };
  },
  hang: (w) => {
    const operation = w.word("an operation");
    if (operation !== "start" && operation !== "suspend" && operation !== "resume" && operation !== "destroy") {
      return w.fail(`"${operation}" is not start, suspend, resume or destroy`);
    }
    w.expect("on");
    return { kind: "hang", operation, host: w.node(), forMs: w.forMs() };
  },
  unkillable: (w) => onHost(w, (guest, host) => ({ kind: "unkillable", guest, host })),
  "hand-start": (w) => onHost(w, (guest, host) => ({ kind: "hand-start", guest, host })),
  "hand-resume": (w) => onHost(w, (guest, host) => ({ kind: "hand-resume", guest, host })),
  "hand-suspend": (w) => onHost(w, (guest, host) => ({ kind: "hand-suspend", guest, host })),
  "hand-save": (w) => onHost(w, (guest, host) => ({ kind: "hand-save", guest, host })),
  "broken-policy": (w) => ({ kind: "broken-policy", host: w.node(), forMs: w.forMs() }),
  promise: (w) => ({ kind: "promise", guest: w.guest(), promised: !w.take("no-more") }),
  rename: (w) => {
    const guest = w.guest();
    w.expect("to");
    return { kind: "rename", guest, to: w.guest() };
  },
  mode: (w) => {
    const guest = w.guest();
    const mode = w.word("quorum or gossip");
    if (mode !== "quorum" && mode !== "gossip") return w.fail(`"${mode}" is not quorum or gossip`);
    return { kind: "mode", guest, mode };
  },
  policy: (w) => {
    const guest = w.guest();
    const wanted = w.word("running or down");
    if (wanted !== "running" && wanted !== "down") return w.fail(`"${wanted}" is not running or down`);
    return { kind: "policy", guest, wanted };
  },
  class: (w) => {
    const guest = w.guest();
    w.expect("on");
    return { kind: "class", guest, hosts: w.nodes() };
  },
  "add-host": (w) => ({ kind: "add-host", host: w.node() }),
  "replace-voter": (w) => {
    const out = w.node();
    w.expect("by");
    return { kind: "replace-voter", out, by: w.node(), isUnchecked: w.take("unchecked"), isForced: w.take("forced") };
  },
  "change-profile": (w) => ({ kind: "change-profile", profile: readProfile(w), isForced: w.take("forced") }),
  drain: (w) => ({ kind: "drain", host: w.node() }),
  undrain: (w) => ({ kind: "undrain", host: w.node() }),
  release: (w) => {
    const guest = w.guest();
    w.expect("to");
    return { kind: "release", guest, to: w.node() };
  },
  move: (w) => {
    const guest = w.guest();
    w.expect("to");
    return { kind: "move", guest, to: w.node() };
  },
  stay: (w) => ({ kind: "stay", guest: w.guest() }),
  hold: (w) => {
    const subject = w.word("fleet, host/NAME or guest/NAME");
    if (!/^(fleet$|host\/|guest\/)/.test(subject)) return w.fail(`"${subject}" is not fleet, host/NAME or guest/NAME`);
    w.expect("on");
    const order = { subject: subject as HoldSubject, host: w.node(), forMs: w.take("ends") ? 0 : w.forMs() };
    return { kind: "hold", ...order, isUnchecked: w.take("unchecked") };
  },
  stop: (w) =>
    onHost(w, (guest, host) => ({
      kind: "stop",
      guest,
      host,
      ...(!w.done && { endsMs: w.take("ends") ? 0 : w.forMs() }),
    })),
  "planned-restart": (w) => ({
    kind: "planned-restart",
    host: w.node(),
    forMs: w.forMs(),
    graceMs: w.take("grace") ? w.timeMs() : 60_000,
    fails: w.take("fails"),
  }),
  "mistaken-fence": (w) => {
    const host = w.node();
    w.expect("on");
    return { kind: "mistaken-fence", host, on: w.node(), ...(!w.done && { guest: w.guest() }) };
  },
  cordon: (w) => ({ kind: "cordon", host: w.node() }),
  uncordon: (w) => ({ kind: "uncordon", host: w.node() }),
  bulk: (w) => {
    const command = w.word("stop, start or hold");
    if (command !== "stop" && command !== "start" && command !== "hold")
      return w.fail(`"${command}" is not stop, start or hold`);
    w.expect("on");
    return { kind: "bulk", command, host: w.node() };
  },
  reboot: (w) => ({ kind: "reboot", host: w.node(), forMs: w.forMs() }),
  "power-off": (w) => ({ kind: "power-off", host: w.node(), forMs: w.forMs() }),
  "fleet-shutdown": (w) => ({
    kind: "fleet-shutdown",
    host: w.node(),
    forMs: w.forMs(),
    powersOff: w.take("poweroff"),
    ...(w.take("within") && { withinMs: w.timeMs() }),
  }),
  maintain: (w) => ({ kind: "maintain", host: w.node(), forMs: w.forMs() }),
  "guest-crash": (w) => ({ kind: "guest-crash", guest: w.guest(), forMs: w.forMs() }),
  "confirm-dead": (w) => ({ kind: "confirm-dead", host: w.node() }),
  "reset-quorum": (w) => {
    const host = w.node();
    w.expect("voters");
    const voters = w.nodes();
    w.expect("dead");
    return { kind: "reset-quorum", host, voters, dead: w.nodes() };
  },
  "host-lost": (w) => ({ kind: "host-lost", host: w.node() }),
  clone: (w) => {
    const host = w.node();
    w.expect("of");
    return { kind: "clone", host, of: w.node() };
  },
  "lost-fsync": (w) => ({ kind: "lost-fsync", host: w.node() }),
  drift: (w) => ({ kind: "drift", host: w.node(), rate: w.number() }),
};

function onHost(tokens: Tokens, make: (guest: number, host: number) => FaultBody): FaultBody {
  const guest = tokens.guest();
  tokens.expect("on");
  return make(guest, tokens.node());
}

export function readProfile(tokens: Tokens): ProfileName {
  const name = tokens.word("a profile");
  if (name in profiles) return name as ProfileName;
  return tokens.fail(`there is no profile "${name}"`);
}
