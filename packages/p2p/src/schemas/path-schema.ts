/** Frames of the feature `paths`. */
import { z } from "zod";

/** More than a jumbo frame holds, so that the padding fills a packet on any link. */
export const paddingBytesMax = 9_500;
/** Of one member, only the first addresses get a standby connection. */
export const pathsMax = 4;

export const pingSchema = z.strictObject({ t: z.enum(["ping", "pong"]), padding: z.string().max(paddingBytesMax) });
export type Ping = z.infer<typeof pingSchema>;

const address = z.string().max(300);

/** How the sender reaches the receiver's addresses. Each report replaces the previous one. */
export const pathReportSchema = z.strictObject({
  t: z.literal("paths"),
  paths: z.array(z.strictObject({ address, isUp: z.boolean(), hasWorked: z.boolean() })).max(pathsMax),
  blackHoles: z.array(address).max(pathsMax),
  /** The sender knows or suspects an MTU black hole, and asks for small packets. */
  smallPackets: z.boolean(),
});
export type PathReport = z.infer<typeof pathReportSchema>;
