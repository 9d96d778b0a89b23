import type { HostId } from "@berth/claims";
import type { Connection, Stream } from "@libp2p/interface";
import { lpStream } from "@libp2p/utils";
import type { MemberList } from "../identity/member-list.ts";
import { pullMs, readBufferBytes, timeoutScale } from "../peer-limits.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import { pullSchema } from "../schemas/frame-schema.ts";
import { decodeFrame, encodeFrame, frameBytesMax } from "../schemas/wire-codec.ts";
import type { PeerNode } from "../transport/libp2p-node.ts";
import type { ProtocolNames } from "../transport/protocol-names.ts";
import type { GossipHistory } from "./gossip-history.ts";
import type { Gap } from "./gossip-sequence.ts";

const responseBatchesMax = 64;
/** A host that misses batches from many peers is overloaded, and each concurrent pull costs a stream. */
const pullsMax = 4;
const framing = { maxDataLength: frameBytesMax, maxBufferSize: readBufferBytes };

export interface GapPullsDependencies {
  readonly node: PeerNode;
  readonly names: ProtocolNames;
  readonly members: () => MemberList;
  readonly history: GossipHistory;
  readonly tally: PeerTally;
  readonly onBatch: (member: Member, bytes: Uint8Array) => void;
}

/** Requests lost gossip batches from their origin. Each pull has its own stream, so that it does not delay votes. */
export class GapPulls {
  readonly #deps: GapPullsDependencies;
  readonly #pulling = new Set<HostId>();

  constructor(deps: GapPullsDependencies) {
    this.#deps = deps;
  }

  async start(): Promise<void> {
    const { node, names } = this.#deps;
    for (const major of names.majors) {
      await node.handle(names.pulls(major), (stream, connection) => void this.#respond(stream, connection), {
        maxInboundStreams: 2,
        maxOutboundStreams: 2,
      });
    }
  }

  canPull(host: HostId): boolean {
    return !this.#pulling.has(host) && this.#pulling.size < pullsMax;
  }

  /** Batches that arrive are delivered like gossip. The rest are requested again at the next check. */
  async pull(member: Member, connection: Connection, major: number, gap: Gap): Promise<void> {
    if (this.#pulling.has(member.hostId)) return;
    this.#pulling.add(member.hostId);
    const { names, tally } = this.#deps;
    const signal = this.#timeout();
    let stream: Stream | undefined;
    try {
      stream = await connection.newStream(names.pulls(major), { signal });
      const frames = lpStream(stream, framing);
      await frames.write(encodeFrame({ t: "pull", ...gap }), { signal });
      for (let left = Math.min(responseBatchesMax, gap.to - gap.from + 1); left > 0; left -= 1) {
        const bytes = await frames.read({ signal });
        tally.count("gap-pulled");
        this.#deps.onBatch(member, bytes.subarray());
      }
      await stream.close({ signal });
    } catch (error) {
      // The origin lacks some of the batches or has disconnected. `GossipSequence` retries and eventually gives up.
      stream?.abort(
        error instanceof Error ? error : new DOMException("the request for missed gossip was aborted", "AbortError"),
      );
    } finally {
      this.#pulling.delete(member.hostId);
    }
  }

  #timeout(): AbortSignal {
    return AbortSignal.timeout(pullMs * timeoutScale(this.#deps.members().others.length));
  }

  async #respond(stream: Stream, connection: Connection): Promise<void> {
    const { members, history, tally } = this.#deps;
    const signal = this.#timeout();
    try {
      const frames = lpStream(stream, framing);
      const request = decodeFrame((await frames.read({ signal })).subarray(), pullSchema);
      if (request.kind === "ok") {
        const { life, from, to } = request.value;
        const found = life === history.life ? history.range(from, Math.min(to, from + responseBatchesMax - 1)) : [];
        for (const bytes of found.filter(({ length }) => length <= frameBytesMax))
          await frames.write(bytes, { signal });
      } else {
        tally.warn(
          request.kind,
          "invalid request for missed gossip",
          members().peer(connection.remotePeer.toString())?.hostId,
        );
      }
      await stream.close({ signal });
    } catch (error) {
      stream.abort(
        error instanceof Error ? error : new DOMException("the request for missed gossip was aborted", "AbortError"),
      );
    }
  }
}
