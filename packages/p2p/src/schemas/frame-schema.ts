/** The frames around messages: hello, heartbeat, notice, probe, gossip batch, and the pull of a lost batch. */
import type { HostId, Message } from "@berth/claims";
import { z } from "zod";
import { maxNoticeLength } from "../agent-notice.ts";
import { counter, hostId, id } from "./common-schema.ts";
import { messageSchema } from "./message-schema.ts";
import { type PathReport, pathReportSchema } from "./path-schema.ts";

/** A host's gossip position: batches are numbered within one run (`life`) of the sender. */
export interface GossipPosition {
  readonly life: number;
  /** Number of the last batch, 0 before the first. */
  readonly seq: number;
}

/** First frame on a message stream, both ways. */
export interface Hello extends GossipPosition {
  readonly t: "hello";
  readonly fleet: string;
  readonly host: HostId;
  readonly features: readonly string[];
}
export interface MessageFrame {
  readonly t: "message";
  readonly m: Message;
}
/** A piece of a notice, which is JSON: a big one has several. */
export interface NoticeFrame {
  readonly t: "notice";
  /** Grows by one with each notice of a link. */
  readonly id: number;
  /** From 0. */
  readonly part: number;
  readonly parts: number;
  readonly text: string;
}
/** Asks whether the receiver reaches this host. If it is the receiver itself, any reply is enough. */
export interface Probe {
  readonly t: "probe";
  readonly host: HostId;
}
/** How long ago the sender last reached that host; absent if it is unreachable. */
export interface ProbeReply {
  readonly t: "probed";
  readonly host: HostId;
  readonly heardMs?: number;
}
/** What follows the hello on a message stream. */
export type LinkFrame = MessageFrame | NoticeFrame | Probe | ProbeReply | PathReport;
/** `seq` is the sender's gossip position; it held the receiver's heartbeat `echo` for `heldMs`. */
export interface Heartbeat extends GossipPosition {
  readonly t: "beat";
  readonly n: number;
  readonly echo: number;
  readonly heldMs: number;
}
export interface GossipBatch extends GossipPosition {
  readonly t: "batch";
  readonly origin: HostId;
  readonly m: Message;
}
/** Requests the batches `from` to `to` of the run `life` again. */
export interface Pull {
  readonly t: "pull";
  readonly life: number;
  readonly from: number;
  readonly to: number;
}

const position = { life: counter, seq: counter };

export const helloSchema: z.ZodType<Hello> = z.strictObject({
  t: z.literal("hello"),
  ...position,
  fleet: z.string().max(64),
  host: hostId,
  features: z.array(id).max(64),
});
/** Characters of one piece of a notice: 16,000 of three bytes fit into a frame. */
export const noticePartChars = 16_000;
const notice = z.strictObject({
  t: z.literal("notice"),
  id: counter,
  part: counter,
  parts: z
    .number()
    .int()
    .min(1)
    .max(Math.ceil(maxNoticeLength / noticePartChars)),
  text: z.string().max(noticePartChars),
});
const probed = z.strictObject({
  t: z.literal("probed"),
  host: hostId,
  heardMs: z.number().nonnegative().exactOptional(),
});
export const linkFrameSchema: z.ZodType<LinkFrame> = z.discriminatedUnion("t", [
  z.strictObject({ t: z.literal("message"), m: messageSchema }),
  notice,
  z.strictObject({ t: z.literal("probe"), host: hostId }),
  probed,
  pathReportSchema,
]);
export const heartbeatSchema: z.ZodType<Heartbeat> = z.strictObject({
  t: z.literal("beat"),
  ...position,
  n: counter,
  echo: counter,
  heldMs: z.number().nonnegative(),
});
export const batchSchema: z.ZodType<GossipBatch> = z.strictObject({
  t: z.literal("batch"),
  ...position,
  origin: hostId,
  m: messageSchema,
});
export const pullSchema: z.ZodType<Pull> = z.strictObject({
  t: z.literal("pull"),
  life: counter,
  from: counter,
  to: counter,
});
