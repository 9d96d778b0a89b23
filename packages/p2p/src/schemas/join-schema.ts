/**
 * The join protocol, one JSON message per step:
 *
 *     inviter: offer     the fleet's id and public key, which the joiner checks against its token
 *     joiner:  request   the token's secret, and the host's details
 *     inviter: response  the signed member list and the voter configuration, or a refusal
 *
 * Noise has authenticated both peer ids before the first step. The `t` values are the wire format.
 */
import { z } from "zod";
import { id, text } from "./common-schema.ts";
import { addressesSchema, memberDocumentSchema, plainName } from "./fleet-schema.ts";
import { configurationSchema } from "./message-schema.ts";

/** Size limit of a join request. It is small because any host may send one. */
export const maxJoinRequestBytes = 8 * 1024;
/** Size limit of a join response: enough for 512 members with a few addresses each. */
export const maxJoinResponseBytes = 1024 * 1024;
/** Timeout for all three steps of a join together. */
export const joinTimeoutMs = 10_000;

export function joinProtocol(fleet: string): string {
  return `/berth/${fleet}/join/1`;
}

export const joinOfferSchema = z.strictObject({
  t: z.literal("offer"),
  fleet: z.string().regex(plainName),
  fleetKey: z.string().length(44),
});

/** A join request (`knock` on the wire). The joiner's peer id is taken from the connection. */
export const joinRequestSchema = z.strictObject({
  t: z.literal("knock"),
  secret: z.string().length(43),
  host: z.string().regex(plainName),
  role: z.enum(["voter", "member", "observer"]),
  disk: id,
  hypervisor: z.boolean(),
  addresses: addressesSchema,
  release: z.string().max(64),
});

export const joinResponseSchema = z.discriminatedUnion("t", [
  z.strictObject({
    t: z.literal("welcome"),
    document: memberDocumentSchema,
    config: configurationSchema,
    networkKey: z.string().max(256).exactOptional(),
  }),
  z.strictObject({ t: z.literal("refused"), why: text }),
]);

export type JoinOffer = z.infer<typeof joinOfferSchema>;
export type JoinRequest = z.infer<typeof joinRequestSchema>;
export type JoinResponse = z.infer<typeof joinResponseSchema>;
