/**
 * Delivers the member list to a removed host that has not confirmed it. Members refuse that host's connections, so the
 * signer dials it from a temporary node. As with any member list, the host trusts only the signature. On the wire, the
 * notice is `farewell` and its acknowledgment `heard`.
 */
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Libp2p, Stream } from "@libp2p/interface";
import { z } from "zod";
import type { MemberList } from "../identity/member-list.ts";
import type { MemberDocument } from "../member-document.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import { memberDocumentSchema } from "../schemas/fleet-schema.ts";
import { maxJoinResponseBytes } from "../schemas/join-schema.ts";
import { type CallOptions, callHost, jsonStream } from "../transport/json-exchange.ts";
import { ProtocolNames } from "../transport/protocol-names.ts";

const noticeSchema = z.strictObject({ t: z.literal("farewell"), document: memberDocumentSchema });
const ackSchema = z.strictObject({ t: z.literal("heard") });

const timeoutMs = 4_000;
/** How long the receiver waits for the sender to disconnect. */
const lingerMs = 1_000;

/** Returns whether the removed host acknowledged the notice. */
export async function sendRemovalNotice(
  target: Omit<CallOptions, "protocol" | "maxReadBytes">,
  document: MemberDocument,
): Promise<boolean> {
  const protocol = new ProtocolNames(document.fleet).removal;
  const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), target.signal]);
  const outcome = await callHost({ ...target, protocol, signal, maxReadBytes: 256 }, async (stream) => {
    await stream.write({ t: "farewell", document } satisfies z.infer<typeof noticeSchema>);
    return stream.read(ackSchema);
  });
  return outcome.kind === "ok" && outcome.value.kind === "ok";
}

interface Receiver {
  readonly members: () => MemberList;
  readonly tally: PeerTally;
  readonly onDocument: (from: Member, document: MemberDocument) => void;
}

export async function handleRemovalNotices(node: Libp2p, names: ProtocolNames, receiver: Receiver): Promise<void> {
  await node.handle(names.removal, (stream, connection) => void receive(stream, connection, receiver), {
    maxInboundStreams: 1,
  });
}

async function receive(stream: Stream, connection: Connection, receiver: Receiver): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const member = receiver.members().peer(connection.remotePeer.toString());
    if (member === undefined) throw new AgentError("ABORTED", "not a member");
    const messages = jsonStream(stream, maxJoinResponseBytes, signal);
    const notice = await messages.read(noticeSchema);
    if (notice.kind !== "ok") {
      receiver.tally.warn(notice.kind, `invalid removal notice from ${member.hostId}: ${notice.reason}`, member.hostId);
      throw new AgentError("ABORTED", notice.kind);
    }
    await messages.write({ t: "heard" } satisfies z.infer<typeof ackSchema>);
    await stream.close({ signal });
    // A removed host leaves at once. If that dropped the acknowledgment, the sender would retry for a month.
    await disconnected(connection);
    receiver.onDocument(member, notice.value.document);
  } catch (error) {
    stream.abort(error instanceof Error ? error : new AgentError("ABORTED", String(error)));
  }
}

async function disconnected(connection: Connection): Promise<void> {
  if (connection.status !== "open") return;
  await new Promise<void>((resolve) => {
    const timer = setTimeout(resolve, lingerMs);
    connection.addEventListener("close", () => {
      clearTimeout(timer);
      resolve();
    });
  });
}
