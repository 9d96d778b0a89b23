/** Frames are the wire format, so their field names are fixed. */
import type { HostId, Message } from "@berth/claims";
import { z } from "zod";
import { maxNoticeLength } from "../notice-length.ts";
import { counter, hostId, id } from "./common-schema.ts";
import { messageSchema } from "./message-schema.ts";
import { type PathReport, pathReportSchema } from "./path-schema.ts";

/** A host's gossip position. `life` is the number of the agent run, and batches are numbered within each run. */
export interface GossipPosition {
  readonly life: number;
  /** Number of the last batch, 0 before the first. */
  readonly seq: number;
}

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
export interface NoticeFrame {
  readonly t: "notice";
  /** Incremented with each notice on a link. */
  readonly id: number;
  /** Zero-based index of this chunk. */
  readonly part: number;
  readonly parts: number;
  readonly text: string;
}
/** Asks whether the receiver reaches `host`. If `host` is the receiver itself, any reply shows that it is alive. */
export interface Probe {
  readonly t: "probe";
  readonly host: HostId;
}
/** `heardMs` is the time since the sender last reached `host`, and is absent if `host` is unreachable. */
export interface ProbeReply {
  readonly t: "probed";
  readonly host: HostId;
  readonly heardMs?: number;
}
export type LinkFrame = MessageFrame | NoticeFrame | Probe | ProbeReply | PathReport;
/** `echo` is the `n` of the receiver's last heartbeat, which arrived `heldMs` before this one was sent. */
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
/** Characters per notice chunk. Even at three bytes per character, a chunk fits into a frame. */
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
