/**
 * A minimal fleet fixture: every message takes 5 ms, every action a fixed time, and all clocks agree. It drives the
 * state machines as an agent would, and lets a test partition hosts, stop agents and cut power. It tests one protocol
 * rule at a time; the full simulator with all faults is packages/sim.
 */

import {
  type Action,
  applyRecord,
  type Configuration,
  DeadManLoop,
  type DeadManPorts,
  type FleetHost,
  type GuestId,
  type GuestObservation,
  type Host,
  type HostEvent,
  type HostId,
  type Message,
  type Now,
  type Profile,
  type PromisedGuest,
  recordKey,
} from "../../src/index.ts";
import { createDeadManWith, createHostWith, productionRules, type Rules } from "../../src/testing.ts";
import { configuration, type Machine, newMachine } from "./small-machine.ts";

export interface SmallFleetInit {
  readonly hosts: readonly HostId[];
  readonly witnesses?: readonly HostId[];
  readonly voters?: readonly HostId[];
  readonly guests?: readonly PromisedGuest[];
  readonly rules?: Partial<Rules>;
  readonly profile?: Profile;
  readonly off?: readonly HostId[];
  readonly members?: readonly FleetHost[];
  readonly retentionMs?: number;
}

export class SmallFleet {
  readonly machines = new Map<HostId, Machine>();
  readonly rules: Rules;
  /** The identity of each machine whose hardware was replaced. */
  readonly hardware = new Map<HostId, string>();
  config: Configuration;
  /** The member list that agents receive when they start. @default all machines */
  members: readonly FleetHost[] | undefined;
  nowMs = 1_000;
  /** Whether agents receive the list of reachable peers every second. A real agent gets it a few seconds late. */
  reportsPeers = true;
  drop: (from: HostId, to: HostId, message: Message) => boolean = () => false;
  messages: { readonly from: HostId; readonly to: HostId; readonly message: Message; readonly atMs: number }[] = [];
  readonly #queue: { readonly atMs: number; readonly run: () => void }[] = [];
  readonly #lastActions = new Map<HostId, Action>();
  readonly #settings: { readonly retentionMs?: number };
  #boots = 0;
  #started = 0;

  constructor(init: SmallFleetInit) {
    this.rules = { ...productionRules, ...init.rules };
    this.members = init.members;
    this.#settings = init.retentionMs === undefined ? {} : { retentionMs: init.retentionMs };
    this.config = configuration(init.voters ?? init.hosts.slice(0, 3), init.profile);
    for (const name of [...init.hosts, ...(init.witnesses ?? [])]) {
      const hypervisor = init.hosts.includes(name);
      this.machines.set(name, newMachine(name, hypervisor, init.guests ?? []));
      this.#createVoterDisk(name);
    }
    for (const name of this.machines.keys()) if (init.off?.includes(name) !== true) this.powerOn(name);
  }

  machine(name: HostId): Machine {
    const found = this.machines.get(name);
    if (found === undefined) throw new Error(`no machine ${name}`);
    return found;
  }

  #createVoterDisk(name: HostId): void {
    const voter = this.config.voters.find((v) => v.host === name);
    if (voter === undefined) return;
    const { store } = this.machine(name);
    applyRecord(store, { kind: "voter-disk", value: { voter: voter.voter } });
    applyRecord(store, { kind: "voter-active", value: { cfg: 1 } });
  }

  powerOn(name: HostId): void {
    const m = this.machine(name);
    this.#boots += 1;
    m.bootId = `boot-${this.#boots}`;
    m.powered = true;
    m.feed = undefined;
    this.startDeadMan(name);
    this.startAgent(name);
  }

  powerOff(name: HostId): void {
    const m = this.machine(name);
    m.powered = false;
    m.agent = undefined;
    m.deadMan = undefined;
    m.domains.clear();
  }

  startAgent(name: HostId): void {
    const m = this.machine(name);
    this.#started += 1;
    const agent = createHostWith(
      {
        host: name,
        machine: this.hardware.get(name) ?? name,
        fleet: "f",
        seed: this.#started,
        hypervisor: m.hypervisor,
        ...this.#settings,
      },
      this.rules,
    );
    m.agent = agent;
    m.wakeAtMs = 0;
    this.deliver(name, {
      kind: "start",
      durable: [...m.store.values()],
      bootId: m.bootId,
      ...(m.feed === undefined ? {} : { feed: m.feed }),
      config: this.config,
      nonce: `nonce-${name}-${this.#started}`,
    });
    const members = [...this.machines.values()].map((o) => ({ host: o.name, hypervisor: o.hypervisor, classes: [] }));
    this.deliver(name, { kind: "members", hosts: this.members ?? members });
    if (m.policy !== undefined) this.deliver(name, { kind: "policy", guests: m.policy });
    this.deliver(name, { kind: "dead-man-alive", ...m.guard });
    if (m.hypervisor) this.observe(name);
    for (const other of this.machines.values())
      if (other.name !== name && this.#connected(name, other.name)) {
        this.deliver(name, { kind: "peer-connected", host: other.name });
        this.deliver(other.name, { kind: "peer-connected", host: name });
      }
    this.#everySecond(m, agent);
  }

  #everySecond(m: Machine, agent: Host): void {
    if (m.agent !== agent) return;
    if (m.deadMan !== undefined) this.deliver(m.name, { kind: "dead-man-alive", ...m.guard, stoppedMs: m.stoppedMs });
    if (m.hypervisor) this.observe(m.name);
    const peers = [...this.machines.values()].filter((o) => o !== m && o.agent !== undefined);
    const linked = peers.filter(({ name }) => this.#connected(m.name, name));
    if (this.reportsPeers)
      this.deliver(m.name, { kind: "peers-heard", peers: linked.map(({ name }) => ({ host: name, ageMs: 0 })) });
    this.at(1_000, () => this.#everySecond(m, agent));
  }

  stopAgent(name: HostId): void {
    this.machine(name).agent = undefined;
  }

  startDeadMan(name: HostId): void {
    const m = this.machine(name);
    const deadMan = createDeadManWith(this.rules);
    m.deadMan = deadMan;
    const guests = [...m.store.values()].flatMap((r) => (r.kind === "owned" ? [r.guest] : []));
    const loop: DeadManLoop = new DeadManLoop({
      machine: deadMan,
      ports: this.#deadManPorts(m, () => {
        if (m.deadMan === deadMan) loop.poll();
      }),
    });
    loop.start(m.bootId, guests);
  }

  #deadManPorts(m: Machine, poll: () => void): DeadManPorts {
    const action = (kind: "suspend" | "let-go" | "kill" | "sever", guest: GuestId, effect: () => void) => {
      m.actions.push(`dead-man ${kind} ${guest}`);
      if (!m.hanging.has(kind)) this.at(3, effect);
    };
    return {
      now: () => this.now(),
      wakeAt: (bootMs) => this.at(Math.max(1, bootMs - this.nowMs), poll),
      killTools: () => false,
      readFeed: () => {
        if (m.feed === undefined || m.feed.deadline.bootMs <= this.nowMs) m.stoppedMs = this.nowMs;
        return m.feed;
      },
      observe: (done) => this.at(2, () => done([...m.domains.values()])),
      suspend: (guest, done) =>
        action("suspend", guest, () => {
          this.#change(m, guest, "paused");
          done(m.domains.has(guest) ? "done" : "failed");
        }),
      releaseDisks: (guest, done) => action("let-go", guest, () => done("done")),
      sever: (guest) => action("sever", guest, () => {}),
      kill: ({ guest }) => action("kill", guest, () => this.#change(m, guest, "off")),
      publish: () => {},
      log: (event) => m.notes.push(event),
    };
  }

  now(): Now {
    return { bootMs: this.nowMs, monoMs: this.nowMs };
  }

  deliver(name: HostId, event: HostEvent): void {
    const m = this.machine(name);
    const { agent } = m;
    if (agent === undefined) return;
    agent.step(event, this.now());
    const ready = agent.takeReady();
    for (const record of ready.persist) {
      applyRecord(m.store, record);
      m.trace.push(`persist ${recordKey(record)}${record.value === null ? " gone" : ""}`);
    }
    if (ready.feed !== undefined) {
      m.feed = ready.feed;
      m.trace.push(`feed ${ready.feed.guests.map((g) => g.guest).join(",")}`);
    }
    for (const { to, message } of ready.send) {
      m.trace.push(`send ${message.kind} ${to}`);
      const targets = to === "*" ? [...this.machines.keys()].filter((n) => n !== name) : [to];
      for (const target of targets) this.#send(name, target, message);
    }
    for (const action of ready.act) {
      m.trace.push(`act ${action.kind} ${action.guest}`);
      this.#execute(m, agent, action);
    }
    m.notes.push(...ready.notes);
    if (ready.nextWakeMs !== undefined) this.#wake(m, agent, ready.nextWakeMs);
  }

  /** Each agent has one timer; an earlier wake time replaces a later one. */
  #wake(m: Machine, agent: Host, wantedMs: number): void {
    const atMs = Math.max(this.nowMs + 1, wantedMs);
    if (m.wakeAtMs > this.nowMs && m.wakeAtMs <= atMs) return;
    m.wakeAtMs = atMs;
    this.at(atMs - this.nowMs, () => {
      if (m.agent !== agent || m.wakeAtMs !== atMs) return;
      m.wakeAtMs = 0;
      this.deliver(m.name, { kind: "wake" });
    });
  }

  #connected(a: HostId, b: HostId): boolean {
    const first = this.machine(a);
    const second = this.machine(b);
    return first.powered && second.powered && (a === b || (!first.isPartitioned && !second.isPartitioned));
  }

  #send(from: HostId, to: HostId, message: Message): void {
    this.messages.push({ from, to, message, atMs: this.nowMs });
    if (from !== to && this.drop(from, to, message)) return;
    this.at(from === to ? 0 : 5, () => {
      if (this.machines.has(to) && this.#connected(from, to)) this.deliver(to, { kind: "message", from, message });
    });
  }

  lastAction(name: HostId): Action | undefined {
    return this.#lastActions.get(name);
  }

  #execute(m: Machine, agent: Host, action: Action): void {
    this.#lastActions.set(m.name, action);
    m.actions.push(`${action.kind} ${action.guest}${action.kind === "fence-disk" ? ` from ${action.host}` : ""}`);
    if (m.hanging.has(action.kind)) return;
    const times = {
      "start-paused": 400,
      resume: 3,
      suspend: 3,
      shutdown: 500,
      destroy: 205,
      "clear-autostart": 1,
      "fence-disk": 100,
      move: 2_000,
      "cancel-move": 1,
    };
    this.at(times[action.kind], () => {
      if (!m.powered) return;
      if (action.kind === "start-paused" && m.awaits !== undefined) {
        // libvirt lists the domain until QEMU has given up.
        this.place(m.name, action.guest, "paused");
        this.observe(m.name);
        m.domains.delete(action.guest);
        if (m.agent === agent)
          this.deliver(m.name, { kind: "act-done", act: action, outcome: "failed", awaits: m.awaits });
        this.observe(m.name);
        return;
      }
      if (m.failing.has(action.kind)) {
        if (m.agent === agent)
          this.deliver(m.name, { kind: "act-done", act: action, outcome: "failed", reason: "no such image" });
        this.observe(m.name);
        return;
      }
      const keepsState =
        action.kind === "shutdown" ? m.ignoresShutdown : ["clear-autostart", "fence-disk"].includes(action.kind);
      if (action.kind === "start-paused") this.place(m.name, action.guest, "paused");
      else if (action.kind === "resume") this.#change(m, action.guest, "running");
      else if (action.kind === "suspend") this.#change(m, action.guest, "paused");
      else if (!keepsState) this.#change(m, action.guest, "off");
      if (m.agent !== agent) return;
      const writtenBytes = action.kind === "shutdown" ? m.writtenBytes?.() : undefined;
      const counted = writtenBytes !== undefined && { writtenBytes };
      this.deliver(m.name, { kind: "act-done", act: action, outcome: "done", ...counted });
      this.observe(m.name);
    });
  }

  #change(m: Machine, guest: GuestId, state: GuestObservation["state"]): void {
    const found = m.domains.get(guest);
    if (found === undefined) return;
    const { cause: _, ...domain } = found;
    if (state === "off") m.domains.delete(guest);
    else m.domains.set(guest, { ...domain, state });
  }

  /** Creates a domain, as if an operator had started it. */
  place(name: HostId, guest: GuestId, state: "running" | "paused", startedAtMs = this.nowMs): void {
    this.#boots += 1;
    const process = { pid: 1_000 + this.#boots, startTicks: this.nowMs };
    this.machine(name).domains.set(guest, { guest, uuid: `uuid-${guest}`, state, process, startedAtMs });
  }

  /** Pauses the guest as after a short lease loss, and reports to the agent that the dead-man did so. */
  pauseByDeadMan(name: HostId, guest: GuestId): void {
    const m = this.machine(name);
    m.stoppedMs = this.nowMs;
    this.#change(m, guest, "paused");
    this.deliver(name, { kind: "dead-man-alive", ...m.guard, stoppedMs: m.stoppedMs });
    this.observe(name);
  }

  observe(name: HostId): void {
    this.deliver(name, { kind: "observed", guests: [...this.machine(name).domains.values()] });
  }

  setPolicy(guests: readonly PromisedGuest[], only?: HostId): void {
    for (const m of this.machines.values()) {
      if (only !== undefined && m.name !== only) continue;
      m.policy = guests;
      this.deliver(m.name, { kind: "policy", guests });
    }
  }

  at(inMs: number, run: () => void): void {
    const atMs = this.nowMs + inMs;
    // Sorted latest first, so that the next task is popped off the end. Tasks with equal times keep their order.
    let low = 0;
    let high = this.#queue.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#queue[middle]?.atMs ?? 0) > atMs) low = middle + 1;
      else high = middle;
    }
    this.#queue.splice(low, 0, { atMs, run });
  }

  advance(ms: number, watch?: () => void): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      const next = this.#queue.at(-1);
      if (next === undefined || next.atMs > endMs) break;
      this.#queue.pop();
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
      watch?.();
    }
    this.nowMs = endMs;
  }

  /** Advances time until the condition holds, and returns the elapsed time. Throws after `limitMs`. */
  advanceUntil(holds: () => boolean, limitMs: number): number {
    const sinceMs = this.nowMs;
    while (!holds()) {
      if (this.nowMs - sinceMs > limitMs) throw new Error(`not within ${limitMs} ms`);
      this.advance(10);
    }
    return this.nowMs - sinceMs;
  }

  running(guest: GuestId): readonly HostId[] {
    const on = [...this.machines.values()].filter((m) => m.powered && m.domains.get(guest)?.state === "running");
    return on.map((m) => m.name).sort();
  }

  state(name: HostId, guest: GuestId): "running" | "paused" | "off" {
    return this.machine(name).domains.get(guest)?.state ?? "off";
  }

  view(name: HostId) {
    return this.machine(name).agent?.view(this.now());
  }
}
