import type { HostId, Message } from "@berth/claims";
import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import { type Message as PublishedMessage, TopicValidatorResult } from "@libp2p/gossipsub";
import type { Connection, PeerId } from "@libp2p/interface";
import type { MemberList } from "../identity/member-list.ts";
import { alignHeartbeat, takeOverScoreDecay } from "../patches/gossipsub.ts";
import type { PeerGuards } from "../peer-internals.ts";
import type { Member, SendOutcome } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import { batchSchema, type GossipBatch, type GossipPosition } from "../schemas/frame-schema.ts";
import { splitMessage } from "../schemas/message-rules.ts";
import { decodeFrame, encodeFrame, frameBytesMax } from "../schemas/wire-codec.ts";
import type { PeerNode } from "../transport/libp2p-node.ts";
import type { ProtocolNames } from "../transport/protocol-names.ts";
import { GossipHistory } from "./gossip-history.ts";
import type { Arrival } from "./gossip-sequence.ts";
import { MeshWidth } from "./mesh-width.ts";

export interface GossipTopicDependencies {
  readonly self: HostId;
  readonly node: PeerNode;
  readonly names: ProtocolNames;
  readonly guards: PeerGuards;
  readonly tally: PeerTally;
  readonly members: () => MemberList;
  /** Returns the highest major protocol version that every connected member supports. */
  readonly commonMajor: () => number;
}

export interface GossipTopicEvents {
  /** Whether the member's rate limit allows it to publish this many bytes now. */
  readonly isAllowed: (member: Member, bytes: number) => boolean;
  readonly onArrival: (member: Member, position: GossipPosition) => Arrival;
  readonly onMessage: (member: Member, message: Message) => void;
}

export const missingOutboundStream = "an outbound gossip stream";

export class GossipTopic {
  readonly history: GossipHistory;
  readonly mesh: MeshWidth;
  readonly #deps: GossipTopicDependencies;
  readonly #events: GossipTopicEvents;
  #scoreDecay: WallTicks | undefined;

  constructor(deps: GossipTopicDependencies, events: GossipTopicEvents) {
    this.#deps = deps;
    this.#events = events;
    const { node, names } = deps;
    this.mesh = new MeshWidth(
      node.services.gossip,
      names.majors.map((major) => names.topic(major)),
    );
    // The wall clock only distinguishes this host's runs; peers accept a smaller value from a hello.
    this.history = new GossipHistory(Date.now());
  }

  start(): void {
    const { node, names } = this.#deps;
    for (const major of names.majors) {
      const topic = names.topic(major);
      node.services.gossip.topicValidators.set(topic, (_source, message) => this.#onPublished(message));
      node.services.gossip.subscribe(topic);
    }
    // Align both timers with the other ticks. Otherwise each would wake an idle host separately once a second.
    alignHeartbeat(node.services.gossip);
    const { intervalMs, decay } = takeOverScoreDecay(node.services.gossip);
    this.#scoreDecay = new WallTicks(intervalMs, decay);
  }

  stop(): void {
    this.#scoreDecay?.stop();
  }

  publish(message: Message): SendOutcome {
    const { self, guards, tally, node, names } = this.#deps;
    const batch: GossipBatch = { t: "batch", ...this.history.next, origin: self, m: message };
    const bytes = encodeFrame(batch);
    if (guards.checkSize && bytes.length > frameBytesMax) return this.#publishHalves(message);
    this.history.add(bytes);
    tally.count("published");
    node.services.gossip.publish(names.topic(this.#deps.commonMajor()), bytes).catch((error: unknown) => {
      // A peer that misses the batch notices the gap and pulls it.
      tally.warn("slow-reader", `a gossip batch was not published to all: ${String(error)}`);
    });
    return { kind: "queued" };
  }

  /** The parts are the outbound stream, the inbound stream and the peer's subscription. */
  missingPart(peerId: PeerId, connections: readonly Connection[], major: number): string | undefined {
    const { node, names } = this.#deps;
    const protocols = names.gossip;
    const streams = connections
      .flatMap(({ streams }) => streams)
      .filter(({ protocol }) => protocols.includes(protocol));
    if (!streams.some((s) => s.direction === "outbound" && s.writeStatus === "writable")) return missingOutboundStream;
    if (!streams.some((s) => s.direction === "inbound" && s.remoteWriteStatus === "writable")) {
      return "an inbound gossip stream";
    }
    const subscribers = node.services.gossip.getSubscribers(names.topic(major));
    return subscribers.some((subscriber) => subscriber.equals(peerId)) ? undefined : "its subscription";
  }

  read(member: Member, bytes: Uint8Array): GossipBatch | undefined {
    const { tally } = this.#deps;
    const decoded = decodeFrame(bytes, batchSchema);
    if (decoded.kind !== "ok") {
      const why = decoded.kind === "malformed" ? decoded.reason : "it exceeds the size limit";
      tally.warn(decoded.kind, `a gossip batch from ${member.hostId} is invalid: ${why}`, member.hostId);
      return undefined;
    }
    if (decoded.value.origin === member.hostId) return decoded.value;
    tally.warn(
      "malformed",
      `${member.hostId} published gossip that claims to be from ${decoded.value.origin}`,
      member.hostId,
    );
    return undefined;
  }

  #publishHalves(message: Message): SendOutcome {
    const halves = splitMessage(message);
    if (halves === undefined) {
      this.#deps.tally.warn("oversize", `a ${message.kind} message exceeds the size limit and was not published`);
      return { kind: "dropped", reason: "oversize" };
    }
    const outcomes = halves.map((half) => this.publish(half));
    return outcomes.find(({ kind }) => kind === "dropped") ?? { kind: "queued" };
  }

  /** Validates a message once, after gossipsub has verified its signature. A rejected message is not relayed. */
  #onPublished(message: PublishedMessage): TopicValidatorResult {
    if (message.type !== "signed") return TopicValidatorResult.Reject;
    const { tally, members } = this.#deps;
    const member = members().peer(message.from.toString());
    if (member === undefined) {
      tally.warn("unknown-peer", `rejected gossip from ${message.from}, which is not on the member list`);
      return TopicValidatorResult.Reject;
    }
    if (!this.#events.isAllowed(member, message.data.length)) {
      // Ignore instead of reject: a well-behaved host's batches are pulled later, at the limited rate of pulls.
      tally.warn("flooded", `${member.hostId} exceeds the gossip rate limit`, member.hostId);
      return TopicValidatorResult.Ignore;
    }
    const batch = this.read(member, message.data);
    if (batch === undefined) return TopicValidatorResult.Reject;
    switch (this.#events.onArrival(member, batch)) {
      case "new":
        this.#events.onMessage(member, batch.m);
        return TopicValidatorResult.Accept;
      case "duplicate":
        return TopicValidatorResult.Accept;
      case "replayed":
        tally.warn("replayed", `ignored duplicate gossip batch ${batch.seq} from ${member.hostId}`, member.hostId);
        return TopicValidatorResult.Ignore;
    }
  }
}
