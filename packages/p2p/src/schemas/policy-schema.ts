import { z } from "zod";
import type { PolicyDocument, RolloutStatus } from "../pushed-policy.ts";
import { counter, hostId, text } from "./common-schema.ts";
import { plainName } from "./fleet-schema.ts";

/** With a bundle of this size, the document fits into one notice. A larger one is sent in parts. */
export const smallBundleCharsMax = 500_000;
export const bundleCharsMax = 4_000_000;
export const documentCharsMax = bundleCharsMax + 12_000;

export const policyPartShape = { version: z.literal(1), mark: z.string().length(88), offset: counter };

export const policyDocumentSchema: z.ZodType<PolicyDocument> = z.strictObject({
  format: z.literal(1),
  fleet: z.string().regex(plainName),
  number: counter,
  first: hostId.exactOptional(),
  entry: z.string().min(1).max(1_024).nullable(),
  bundle: z.string().max(bundleCharsMax),
  digest: z.string().regex(/^[0-9a-f]{64}$/),
  by: z.string().max(256),
  at: z.string().max(64),
  from: hostId,
  fleetKey: z.string().length(44),
  signature: z.string().length(88),
});

export const rolloutStatusSchema: z.ZodType<RolloutStatus> = z.strictObject({
  newest: counter,
  isFirst: z.boolean(),
  mark: z.string().max(88),
  inForce: counter,
  refusal: text.exactOptional(),
});
