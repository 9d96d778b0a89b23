import { z } from "zod";

/** Padding of an MTU probe. It exceeds a jumbo frame, so that it fills a packet on any link. */
export const paddingBytesMax = 9_500;
/** Only this many of a member's addresses are used for the link and its standby connections. */
export const pathsMax = 4;

export const pingSchema = z.strictObject({ t: z.enum(["ping", "pong"]), padding: z.string().max(paddingBytesMax) });
export type Ping = z.infer<typeof pingSchema>;

const address = z.string().max(300);

/** The state of the receiver's addresses, as dialed by the sender. Each report replaces the previous one. */
export const pathReportSchema = z.strictObject({
  t: z.literal("paths"),
  paths: z.array(z.strictObject({ address, isUp: z.boolean(), hasWorked: z.boolean() })).max(pathsMax),
  blackHoles: z.array(address).max(pathsMax),
  /** Set if the sender has found or suspects an MTU black hole, and requests small packets. */
  smallPackets: z.boolean(),
});
export type PathReport = z.infer<typeof pathReportSchema>;
