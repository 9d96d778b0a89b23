import { setTimeout as delay } from "node:timers/promises";
import type { HostId, Message } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import { type AgentNotice, maxNoticeLength, type NoticeChannel } from "./agent-notice.ts";
import { LanDiscovery } from "./discovery/lan-discovery.ts";
import { handleRemovalNotices } from "./discovery/removal-notice.ts";
import { usableAddresses } from "./discovery/usable-addresses.ts";
import { AwakeClock } from "./failure-detection/awake-clock.ts";
import { EntryProofs } from "./gossip/entry-proofs.ts";
import { MemberList } from "./identity/member-list.ts";
import { Listeners } from "./listeners.ts";
import { PeerEngine } from "./peer-engine.ts";
import { type PeerInternals, productionInternals } from "./peer-internals.ts";
import type {
  Member,
  MemberLiveness,
  MemberStatus,
  PeerCounter,
  PeerDown,
  PeerNetwork,
  PeerNetworkInit,
  PeerUp,
  SendOutcome,
} from "./peer-network.ts";
import { PeerTally } from "./peer-tally.ts";
import { type PeerTiming, peerTiming } from "./peer-timing.ts";
import { isAllowed, isGossip, isSentDirectly, priorityOf, splitMessage } from "./schemas/message-rules.ts";
import { encodeFrame, frameBytesMax } from "./schemas/wire-codec.ts";
import { Inbox } from "./transport/inbox.ts";
import { createPeerNode, type PeerNode } from "./transport/libp2p-node.ts";
import { isNoticeAllowed, levelOfNotice, nameOfNotice } from "./transport/notice-parts.ts";
import type { PeerLinks } from "./transport/peer-links.ts";
import { oldestLevel, ProtocolNames } from "./transport/protocol-names.ts";

const addressPollMs = 1_000;

/** @throws AgentError CONFIG_INVALID for an invalid fleet id or member list */
export function createPeerNetwork(init: PeerNetworkInit): PeerNetwork & NoticeChannel {
  return new Libp2pNetwork(init);
}

/** The peer network over libp2p. Exported so that tests can inspect it and replace its internals. */
export class Libp2pNetwork implements PeerNetwork, NoticeChannel {
  readonly self: HostId;
  readonly #init: PeerNetworkInit;
  readonly #internals: PeerInternals;
  readonly #names: ProtocolNames;
  readonly #tally: PeerTally;
  readonly #proofs: EntryProofs;
  readonly #timing: PeerTiming;
  readonly #clock: AwakeClock;
  readonly #inbox: Inbox;
  readonly #notices = new Listeners<[HostId, AgentNotice]>();
  readonly #ups = new Listeners<[PeerUp]>();
  readonly #downs = new Listeners<[PeerDown]>();
  #members: MemberList;
  #voters: readonly HostId[] = [];
  #engine: PeerEngine | undefined;
  #ticks: WallTicks | undefined;

  constructor(init: PeerNetworkInit, internals: PeerInternals = productionInternals) {
    this.self = init.self;
    this.#init = init;
    this.#internals = internals;
    this.#names = new ProtocolNames(init.fleet, internals.majors);
    this.#tally = new PeerTally(init.log);
    this.#proofs = new EntryProofs(init, this.#tally);
    this.#timing = peerTiming(init.fenceMs);
    this.#clock = new AwakeClock(this.#timing.tickMs);
    this.#members = this.#listOf(init.members);
    this.#inbox = new Inbox({
      checked: (from, message) => this.#proofs.checked(from, message, this.#members),
      onDropped: () => this.#tally.count("expired"),
      isLagging: () => this.#clock.isLagging,
    });
  }

  get peerId(): string {
    return this.#init.key.peerId;
  }

  get addresses(): readonly string[] {
    return this.#engine?.node.getMultiaddrs().map((address) => address.toString().replace(/\/p2p\/[^/]+$/, "")) ?? [];
  }

  /** Exposed for fault injection in tests. Undefined before `start`. */
  get node(): PeerNode | undefined {
    return this.#engine?.node;
  }

  /** Exposed for fault injection in tests. */
  get links(): PeerLinks | undefined {
    return this.#engine?.links;
  }

  async start(): Promise<void> {
    const { guards } = this.#internals;
    const members = () => this.#members;
    const lan = this.#lanDiscovery();
    const listen = await usableAddresses(this.#init.listen);
    const node = await createPeerNode({
      init: { ...this.#init, listen },
      names: this.#names,
      guards,
      tally: this.#tally,
      members,
      isClone: (peerId, address) => this.#engine?.isClone(peerId, address) === true,
      ...(lan !== undefined && { lan }),
    });
    const engine = new PeerEngine(
      {
        node,
        fleet: this.#init.fleet,
        self: this.self,
        names: this.#names,
        tally: this.#tally,
        timing: this.#timing,
        clock: this.#clock,
        internals: this.#internals,
        ...(lan !== undefined && { lan }),
        members,
        voters: () => this.#voters,
      },
      {
        onMessage: (member, message) => this.#accept(member, message),
        onNotice: (member, notice) => this.#acceptNotice(member, notice),
        onUp: (event) => {
          this.#tally.info("up", `${event.host} is up`, event.host);
          this.#ups.emit(event);
        },
        onDown: (event) => {
          const others = event.heardBy.length === 0 ? "" : `; reachable from ${event.heardBy.join(", ")}`;
          this.#tally.info("down", `${event.host} is down: ${event.reason}${others}`, event.host);
          this.#downs.emit(event);
        },
      },
    );
    try {
      await engine.start();
      await handleRemovalNotices(node, this.#names, {
        members,
        tally: this.#tally,
        onDocument: (member, document) => this.#acceptNotice(member, { kind: "members", document }),
      });
      await node.start();
    } catch (error) {
      await node.stop();
      const message = `cannot listen on ${this.#init.listen.join(", ")}: ${listenFailure(error)}`;
      throw new AgentError("OPERATION_FAILED", message);
    }
    engine.subscribe();
    this.#engine = engine;
    this.#startTicks(engine);
    this.#tally.info("started", `${this.self} listens on ${this.addresses.join(", ")} as ${this.peerId}`);
    const missing = this.#init.listen.filter((address) => !listen.includes(address));
    if (missing.length === 0) return;
    const text = `this host lacks ${missing.join(", ")}; the agent listens there as soon as the address is back`;
    this.#init.log?.({ level: "warning", code: "address-missing", text });
    void this.#listenWhenBack(node, listen, missing);
  }

  async #listenWhenBack(node: PeerNode, listening: readonly string[], missing: readonly string[]): Promise<void> {
    const waiting = new Set(missing);
    while (waiting.size > 0 && this.node === node) {
      await delay(addressPollMs, undefined, { ref: false });
      for (const address of await usableAddresses([...listening, ...waiting])) {
        if (!waiting.has(address) || this.node !== node) continue;
        try {
          await node.services.listen(address);
          this.#tally.info("started", `${this.self} listens on ${address}`);
        } catch (error) {
          if (reasonOf(error).includes("EADDRNOTAVAIL")) continue;
          const text = `cannot listen on ${address}: ${listenFailure(error)}`;
          this.#init.log?.({ level: "warning", code: "address-missing", text });
        }
        waiting.delete(address);
      }
    }
  }

  setFenceMs(fenceMs: number): void {
    // Updated in place, because every component reads its timeouts from this object.
    Object.assign(this.#timing, peerTiming(fenceMs));
    this.#clock.setTickMs(this.#timing.tickMs);
    if (this.#engine !== undefined) this.#startTicks(this.#engine);
  }

  #startTicks(engine: PeerEngine): void {
    this.#ticks?.stop();
    this.#clock.tick();
    this.#ticks = new WallTicks(this.#timing.tickMs, () => {
      this.#clock.tick();
      engine.tick();
    });
  }

  async stop(): Promise<void> {
    this.#ticks?.stop();
    this.#inbox.stop();
    const engine = this.#engine;
    this.#engine = undefined;
    this.#notices.clear();
    this.#ups.clear();
    this.#downs.clear();
    await engine?.stop();
    this.#tally.info("stopped", `${this.self} has disconnected from its peers`);
  }

  send(host: HostId, message: Message): SendOutcome {
    const engine = this.#engine;
    if (engine === undefined) return { kind: "dropped", reason: "not-started" };
    if (this.#members.host(host) === undefined) return { kind: "dropped", reason: "unknown-host" };
    if (!isAllowed(this.#members.selfRole, message)) return { kind: "dropped", reason: "not-entitled" };
    const link = engine.links.get(host);
    if (link?.hello === undefined) return { kind: "dropped", reason: "not-connected" };
    if (engine.isBelow(host, oldestLevel) && !isGossip(message)) return { kind: "dropped", reason: "unsupported" };
    if (message.kind === "prepare") this.#tally.count("prepares");
    return this.#sendOver((bytes, priority) => link.send(bytes, priority), this.#proofs.signed(message));
  }

  broadcast(message: Message): SendOutcome {
    const engine = this.#engine;
    if (engine === undefined) return { kind: "dropped", reason: "not-started" };
    // Otherwise every peer would reject an observer's messages and log a warning once a second.
    if (!isAllowed(this.#members.selfRole, message)) return { kind: "dropped", reason: "not-entitled" };
    if (!isSentDirectly(message)) return engine.topic.publish(this.#proofs.signed(message));
    for (const { member } of this.liveness()) this.send(member.hostId, message);
    return { kind: "queued" };
  }

  onMessage(listener: (from: HostId, message: Message) => void): () => void {
    return this.#inbox.listeners.add(listener);
  }

  sendNotice(host: HostId, notice: AgentNotice): SendOutcome {
    const text = JSON.stringify(notice);
    return this.#isNoticeSmall(notice, text)
      ? this.#sendNoticeText(host, notice, text)
      : { kind: "dropped", reason: "oversize" };
  }

  broadcastNotice(notice: AgentNotice): void {
    const text = JSON.stringify(notice);
    if (!this.#isNoticeSmall(notice, text)) return;
    for (const { hostId } of this.#members.others) this.#sendNoticeText(hostId, notice, text);
  }

  onNotice(listener: (from: HostId, notice: AgentNotice) => void): () => void {
    return this.#notices.add(listener);
  }

  onPeerUp(listener: (event: PeerUp) => void): () => void {
    return this.#ups.add(listener);
  }

  onPeerDown(listener: (event: PeerDown) => void): () => void {
    return this.#downs.add(listener);
  }

  members(): readonly MemberStatus[] {
    return this.#engine?.statuses() ?? [];
  }

  liveness(): readonly MemberLiveness[] {
    return this.#engine?.liveness() ?? [];
  }

  replaceMembers(members: readonly Member[]): void {
    this.#members = this.#listOf(members, this.#members);
    this.#engine?.membersChanged();
  }

  setVoters(hosts: readonly HostId[]): void {
    this.#voters = hosts;
  }

  report(counter: PeerCounter, text: string, host?: HostId): void {
    if (counter === "joined") {
      this.#tally.count(counter);
      this.#tally.info(counter, text, host);
    } else {
      this.#tally.warn(counter, text, host);
    }
  }

  counters(): Readonly<Record<PeerCounter, number>> {
    return this.#tally.read();
  }

  #listOf(members: readonly Member[], before?: MemberList): MemberList {
    const list = new MemberList({ host: this.self, peerId: this.peerId }, members);
    for (const [host, fault] of list.faults) {
      if (before?.faults.get(host) === fault) continue;
      this.#tally.warn("malformed", `an address of ${host} on the member list is ignored: ${fault}`, host);
    }
    return list;
  }

  #sendOver(offer: (bytes: Uint8Array, priority: "urgent" | "bulk") => boolean, message: Message): SendOutcome {
    const bytes = encodeFrame({ t: "message", m: message });
    if (bytes.length <= frameBytesMax) {
      return offer(bytes, priorityOf(message)) ? { kind: "queued" } : { kind: "dropped", reason: "backlog" };
    }
    const halves = splitMessage(message);
    if (halves === undefined) {
      this.#tally.warn("oversize", `a ${message.kind} message exceeds the size limit and was not sent`);
      return { kind: "dropped", reason: "oversize" };
    }
    const outcomes = halves.map((half) => this.#sendOver(offer, half));
    return outcomes.find(({ kind }) => kind === "dropped") ?? { kind: "queued" };
  }

  #lanDiscovery(): LanDiscovery | undefined {
    const { mdns = false, fleet } = this.#init;
    if (mdns === false) return undefined;
    const { port, always = true } = typeof mdns === "object" ? mdns : { port: undefined, always: mdns === true };
    return new LanDiscovery({ fleet, members: () => this.#members, tally: this.#tally, port, always });
  }

  #isNoticeSmall(notice: AgentNotice, text: string): boolean {
    if (text.length <= maxNoticeLength) return true;
    const message = `${nameOfNotice(notice)} was not sent: it has ${text.length} characters, and the limit is ${maxNoticeLength}`;
    this.#tally.warn("oversize", message);
    return false;
  }

  #sendNoticeText(host: HostId, notice: AgentNotice, text: string): SendOutcome {
    const engine = this.#engine;
    if (engine === undefined) return { kind: "dropped", reason: "not-started" };
    const member = this.#members.host(host);
    if (member === undefined) return { kind: "dropped", reason: "unknown-host" };
    if (!isNoticeAllowed(member.role, notice)) return { kind: "dropped", reason: "not-entitled" };
    const link = engine.links.get(host);
    if (link?.hello === undefined) return { kind: "dropped", reason: "not-connected" };
    if (engine.isBelow(host, levelOfNotice(notice))) return { kind: "dropped", reason: "unsupported" };
    return link.sendNotice(text) ? { kind: "queued" } : { kind: "dropped", reason: "backlog" };
  }

  /** Returns the member's role in the current list. A link still has the entry from when it was opened. */
  #roleOf({ hostId, role }: Member): Member["role"] {
    return this.#members.host(hostId)?.role ?? role;
  }

  #acceptNotice(member: Member, notice: AgentNotice): void {
    const { hostId } = member;
    if (isNoticeAllowed(this.#roleOf(member), notice)) this.#notices.emit(hostId, notice);
    else this.#tally.warn("role-refused", `${hostId} is an observer and sent a notice (${notice.kind})`, hostId);
  }

  #accept(member: Member, message: Message): void {
    const { hostId } = member;
    this.#tally.count("received");
    if (message.fleet !== this.#init.fleet) {
      this.#tally.warn(
        "wrong-fleet",
        `a ${message.kind} message from ${hostId} belongs to fleet ${message.fleet}`,
        hostId,
      );
    } else if (!isAllowed(this.#roleOf(member), message)) {
      this.#tally.warn("role-refused", `${hostId} is an observer and sent a ${message.kind}`, hostId);
    } else {
      this.#inbox.take(hostId, message);
    }
  }
}

/** Explains a failure to listen. libp2p's own message names libp2p settings, which mean nothing to an operator. */
function listenFailure(error: unknown): string {
  const reason = reasonOf(error);
  if (reason.includes("EADDRINUSE")) return "another program is using this port";
  if (reason.includes("EADDRNOTAVAIL")) return "this host has no such address";
  return reason.includes("EACCES") ? "ports below 1024 require root" : reason;
}
