import { z } from "zod";
import { firstAddressError } from "../discovery/addresses.ts";
import type { FleetMember, JoinEndpoint, MemberDocument } from "../member-document.ts";
import { count, counter, hostId, id } from "./common-schema.ts";
import { configurationSchema } from "./message-schema.ts";

/** Limit on the number of members. Gossip has been measured with 200. */
export const membersMax = 512;

/** Pattern for fleet and host names, which appear in protocol names, file names and tables. */
export const plainName = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

const address = z.string().startsWith("/").max(256);
/** Does not validate the addresses, because a signed or stored list must stay readable even if one is invalid. */
export const addressesSchema = z.array(address).max(16);
/** Validates the addresses that a host reports for itself, so that no invalid address gets onto the member list. */
export const reportedAddressesSchema = addressesSchema.superRefine((addresses, context) => {
  const message = firstAddressError(addresses);
  if (message !== undefined) context.addIssue({ code: "custom", message });
});
const publicKey = z.string().length(44);
const signature = z.string().length(88);

const memberSchema: z.ZodType<FleetMember> = z.strictObject({
  hostId,
  peerId: z.string().min(1).max(128),
  addresses: addressesSchema,
  role: z.enum(["voter", "member", "observer"]),
  disk: id,
  hypervisor: z.boolean(),
});

export const memberDocumentSchema: z.ZodType<MemberDocument> = z.strictObject({
  fleet: z.string().regex(plainName),
  number: counter,
  fleetKey: publicKey,
  rotations: z.array(z.strictObject({ from: publicKey, to: publicKey, signature })).max(count),
  members: z.array(memberSchema).max(membersMax),
  voters: z.array(hostId).max(7).exactOptional(),
  signature,
});

export interface FleetFile {
  readonly version: 1;
  readonly fleet: string;
  readonly self: string;
  readonly hypervisor: boolean;
  /** The fleet's public key, pinned when this host joined and updated by each rotation. */
  readonly fleetKey: string;
  readonly founding: z.infer<typeof configurationSchema>;
  readonly listen: readonly string[];
  /** Set by `berth fleet address`. */
  readonly advertise?: readonly string[];
  readonly join: JoinEndpoint;
}

export const fleetFileSchema: z.ZodType<FleetFile> = z.strictObject({
  version: z.literal(1),
  fleet: z.string().regex(plainName),
  self: z.string().regex(plainName),
  hypervisor: z.boolean(),
  fleetKey: publicKey,
  founding: configurationSchema,
  listen: addressesSchema,
  advertise: addressesSchema.exactOptional(),
  join: z.strictObject({ listen: addressesSchema, advertise: addressesSchema }),
});
