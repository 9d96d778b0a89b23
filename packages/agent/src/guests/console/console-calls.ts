/**
 * A console session is a series of calls to the guest's owner, with at most one `read` and one `write` outstanding.
 * Output is sent only on request, which gives end-to-end backpressure. The local API has the same calls.
 */
import * as z from "zod";
import { declareCalls } from "../../core/call-table.ts";

export const consoleLimits = {
  sessions: 16,
  /** Output in transit for all sessions of an owner. It bounds the data queued ahead of a vote on the connection. */
  windowBytes: 48 * 1024,
  writeBytes: 3 * 1024,
  /** Send rate per host. After encoding it is a third of the rate above which a peer drops messages. */
  bytesPerSecond: 1024 * 1024,
  /** How long `read` waits for output, and `write` for buffer space. */
  waitMs: 2_000,
  /** A session without a `read` for this long is closed, so that its guest can write again. */
  idleMs: 10_000,
} as const;

const session = z.string().regex(/^[0-9a-f]{32}$/);
const name = z.string().min(1).max(256);
const base64 = (bytes: number) => z.base64().max(4 * Math.ceil(bytes / 3));
/** `closed`: the guest stopped or left. `taken`: another client used `force`. `expired`: the session is unknown. */
const end = z.strictObject({ reason: z.enum(["closed", "taken", "expired"]), by: z.string().max(1_000).optional() });

export const consoleCalls = declareCalls(
  { timeoutMs: 15_000, endsIfPeer: "down" },
  {
    open: [
      z.strictObject({
        guest: name,
        operator: name,
        device: z.enum(["serial", "vnc"]).optional(),
        force: z.boolean().optional(),
        /** The caller's previous session, which the owner may still have. */
        replaces: session.optional(),
      }),
      z.strictObject({ session }),
    ],
    read: [
      z.strictObject({ session }),
      z.strictObject({ data: base64(consoleLimits.windowBytes), end: end.optional() }),
    ],
    write: [
      z.strictObject({ session, data: base64(consoleLimits.writeBytes) }),
      z.strictObject({ accepted: z.boolean() }),
    ],
    close: [z.strictObject({ session }), z.strictObject({})],
  },
);

export type ConsoleCall = keyof typeof consoleCalls;
export type ConsoleRequest<Call extends ConsoleCall> = z.infer<(typeof consoleCalls)[Call][0]>;
export type ConsoleReply<Call extends ConsoleCall> = z.infer<(typeof consoleCalls)[Call][1]>;
export type ConsoleEnd = z.infer<typeof end>;

export interface Attachment {
  readonly host: string;
  readonly session: string;
}
